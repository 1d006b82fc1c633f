#!/usr/bin/env bash
# Links the programs and the libraries for Apple silicon. Nothing here can run them.
set -euo pipefail
cd "$(dirname "$0")/../.."
folder=${CARGO_TARGET_DIR:-target}/systems

# framework NAME SYMBOL…: tells the linker what the dependencies use of one of Apple's frameworks.
# Zig knows only the C library of macOS. A symbol that neither has fails the link.
framework() {
    local symbols="${*:2}"
    mkdir -p "$folder/frameworks/$1.framework"
    cat > "$folder/frameworks/$1.framework/$1.tbd" << END
--- !tapi-tbd
tbd-version: 4
targets: [ arm64-macos ]
install-name: /System/Library/Frameworks/$1.framework/Versions/A/$1
exports:
  - targets: [ arm64-macos ]
    symbols: [ ${symbols// /, } ]
...
END
}
framework CoreFoundation _CF{GetTypeID,Release,Retain} _CFDataGet{Bytes,Length,TypeID} _kCFAllocator{Default,Null} \
    _CFString{CreateWithBytesNoCopy,GetBytes,GetCStringPtr,GetLength} _CFTimeZone{CopySystem,GetName,ResetSystem}
framework IOKit _IO{IteratorNext,ObjectRelease} _IORegistryEntry{CreateCFProperty,GetName} \
    _IOService{GetMatchingServices,Matching} _kIOMasterPortDefault
framework SystemConfiguration _SCDynamicStoreCopyComputerName

scripts/systems/cargo.sh aarch64-apple-darwin build --workspace --keep-going
for name in zkpnet{,-offline,-bench} libzkpnet_{c,node}.dylib; do
    # The magic number of Mach-O, and the type of the processor.
    cmp --bytes 8 "$folder/aarch64-apple-darwin/debug/$name" <(printf '\xcf\xfa\xed\xfe\x0c\0\0\x01')
    echo "ok      macOS: $name is linked"
done
