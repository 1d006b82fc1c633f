@echo off
rem Shared by the scripts in this folder, which call `zkpnet cluster local`. Sets root and binary.
rem Ends with 1 after the help, and with 2 if the program cannot be built.
if "%~1"=="-h" goto usage
if "%~1"=="--help" goto usage
for %%I in ("%~dp0..\..") do set "root=%%~fI"
set "binary=%ZKP_BINARY%"
if defined binary exit /b 0
set "target=%CARGO_TARGET_DIR%"
if not defined target set "target=%root%\target"
set "binary=%target%\release\zkpnet.exe"
if exist "%binary%" exit /b 0
echo building "%binary%", which takes minutes ... 1>&2
pushd "%root%"
cargo build --release
popd
if exist "%binary%" exit /b 0
echo "%binary%" could not be built 1>&2
exit /b 2

:usage
echo Options: --port-base N (default 8000)  --data FOLDER (default data\cluster)  --workers N (default 2)  --slots N
echo ZKP_BINARY names another zkpnet than target\release\zkpnet.exe, which is built when it is not there.
exit /b 1
