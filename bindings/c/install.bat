@echo off
rem Puts the C library into PREFIX\lib, and its headers into PREFIX\include, as install.sh does.
rem
rem   bindings\c\install.bat PREFIX          builds the library first
rem   bindings\c\install.bat PREFIX BUILD    takes it from a folder such as target\release
setlocal DisableDelayedExpansion
set "first=%~1-"
if "%first:~0,1%"=="-" goto usage
if not "%~3"=="" goto usage
set "build=%~f2"
if not "%~2"=="" goto install

if not defined CARGO_TARGET_DIR set "CARGO_TARGET_DIR=%~dp0..\..\target"
cargo build --locked --release --manifest-path "%~dp0Cargo.toml"
if not %errorlevel%==0 exit /b 1
set "build=%CARGO_TARGET_DIR:/=\%\release"

:install
if not exist "%build%\zkpnet_c.dll" goto missing
set "imports=%build%\zkpnet_c.dll.lib"
if not exist "%imports%" set "imports=%build%\libzkpnet_c.dll.a"
if not exist "%~f1\lib" mkdir "%~f1\lib"
if not exist "%~f1\include" mkdir "%~f1\include"
copy /y /b "%build%\zkpnet_c.dll" "%~f1\lib"
if errorlevel 1 exit /b 1
copy /y /b "%imports%" "%~f1\lib\rapidsnark.lib"
if errorlevel 1 exit /b 1
copy /y /b "%~dp0include\*.h" "%~f1\include"
exit /b %errorlevel%

:missing
echo "%build%" has no zkpnet_c.dll 1>&2
exit /b 1

:usage
echo usage: %~nx0 PREFIX [BUILD] 1>&2
exit /b 2
