@echo off
rem Starts three coordinators, the workers and the gateway in the background on this machine. Waits
rem until they accept tasks, and prints the addresses. Processes that already run are kept, and the
rem data of an earlier run is used again. scripts\bat\stop-cluster.bat stops them.
setlocal
call "%~dp0lib.bat" %1
if errorlevel 2 exit /b 2
if errorlevel 1 exit /b 0
"%binary%" cluster local start --config-dir "%root%\config" --data "%root%\data\cluster" %*
exit /b %errorlevel%
