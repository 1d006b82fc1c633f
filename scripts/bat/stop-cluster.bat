@echo off
rem Stops what scripts\bat\start-cluster.bat started: the gateway, the workers (they finish or
rem return their tasks), the coordinators. The data is kept.
setlocal
call "%~dp0lib.bat" %1
if errorlevel 2 exit /b 2
if errorlevel 1 exit /b 0
"%binary%" cluster local stop --config-dir "%root%\config" --data "%root%\data\cluster" %*
exit /b %errorlevel%
