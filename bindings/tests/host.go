// Go and wasmtime both handle SIGSEGV and SIGFPE. Each must get its own.
package main

// #cgo CFLAGS: -DZKPNET_LONG_SIZES=1
// #cgo LDFLAGS: -lrapidsnark -lgmp -lstdc++
// #include <zkpnet.h>
import "C"

import (
	"fmt"
	"log"
	"strings"
	"unsafe"
)

var nothing *int

func dereferenceNil() (reason any) {
	defer func() { reason = recover() }()
	return *nothing
}

func main() {
	var prover unsafe.Pointer
	var proof, signals, reason [1024]C.char
	wasm, zkey := C.CString("traps.wasm"), C.CString("bn128/age_check/circuit.zkey")
	if C.zkpnet_prover_create_files(&prover, wasm, zkey, &reason[0], 1024) != 0 {
		log.Fatal(C.GoString(&reason[0]))
	}
	traps := map[string]string{`{"x":0}`: "divides by zero", `{"x":1}`: "out of bounds", `{"x":65536}`: "unreachable"}
	for input, expected := range traps {
		proofSize, signalsSize := C.ulong(1024), C.ulong(1024)
		code := C.zkpnet_prover_prove_json(prover, C.CString(input), C.ulong(len(input)),
			&proof[0], &proofSize, &signals[0], &signalsSize, &reason[0], 1024)
		if text := C.GoString(&reason[0]); code != 1 || !strings.Contains(text, expected) {
			log.Fatal(input, code, text)
		}
		if text := fmt.Sprint(dereferenceNil()); !strings.Contains(text, "nil pointer dereference") {
			log.Fatal(text)
		}
	}
}
