@echo off
rem Runs three coordinators, two workers and a gateway on this machine, without containers, until
rem Ctrl-C. Prints the addresses when they accept tasks, and stops them in order at the end. The data
rem is kept for the next run.
setlocal
call "%~dp0lib.bat" %1
if errorlevel 2 exit /b 2
if errorlevel 1 exit /b 0
"%binary%" cluster local run --config-dir "%root%\config" --data "%root%\data\cluster" %*
exit /b %errorlevel%
