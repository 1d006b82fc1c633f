@echo off
rem Recreates the cluster: stops all processes, deletes the coordinators' Raft data, and starts them
rem again. EVERY TASK IS LOST. Asks for confirmation, unless --yes is given.
setlocal
call "%~dp0lib.bat" %1
if errorlevel 2 exit /b 2
if errorlevel 1 exit /b 0
"%binary%" cluster local bootstrap --config-dir "%root%\config" --data "%root%\data\cluster" %*
exit /b %errorlevel%
