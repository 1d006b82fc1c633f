;; The smallest witness generator with the inputs of `age_check`. `witness.wasm` is its binary form.
(module
  (import "runtime" "exceptionHandler" (func $exception (param i32)))
  (import "runtime" "printErrorMessage" (func $print))
  (import "runtime" "writeBufferMessage" (func $write))
  (import "runtime" "showSharedRWMemory" (func $show))
  (memory (export "memory") 1)
  ;; The modulus of BN254's scalar field.
  (data (i32.const 64) "\01\00\00\f0\93\f5\e1\43\91\70\b9\79\48\e8\33\28"
    "\5d\58\81\81\b6\45\50\b8\29\a0\31\e1\72\4e\64\30")
  (data (i32.const 128) "Error in template Any_0 line: 12\00\0a\00")
  ;; The numbers of wires and of input values. Here, a change of one byte can make them large.
  (data (i32.const 192) "\07\00\00\00\06\00\00\00")
  ;; The table of inputs: the hash of the name, the first signal, and the number of values.
  (data (i32.const 296)
    "\1e\52\74\06\7d\59\11\a4\01\00\00\00\01\00\00\00" ;; today
    "\5d\e3\c6\a5\d5\64\f3\a0\02\00\00\00\01\00\00\00" ;; years
    "\3e\ea\cd\e1\c3\96\f1\a4\03\00\00\00\03\00\00\00" ;; birth
    "\81\c5\97\bf\18\53\7f\09\06\00\00\00\01\00\00\00" ;; salt
  )
  (global $letter (mut i32) (i32.const 127))
  (func (export "getVersion") (result i32) (i32.const 2))
  (func (export "getFieldNumLen32") (result i32) (i32.const 8))
  (func (export "getRawPrime") (memory.copy (i32.const 256) (i32.const 64) (i32.const 32)))
  (func (export "getWitnessSize") (result i32) (i32.load (i32.const 192)))
  (func (export "getInputSize") (result i32) (i32.load (i32.const 196)))
  (func (export "getSharedRWMemoryStart") (result i32) (i32.const 256))
  ;; The entry with this upper half of a hash, or an empty one.
  (func $find (param $high i32) (result i32) (local $at i32)
    (local.set $at (i32.const 280))
    (loop (br_if 0 (i32.and
      (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 16))) (i32.const 360))
      (i32.ne (i32.load offset=4 (local.get $at)) (local.get $high)))))
    (local.get $at))
  (func $signal (param i32) (result i32)
    (i32.add (i32.const 8192) (i32.shl (local.get 0) (i32.const 5))))
  (func (export "getInputSignalSize") (param i32 i32) (result i32)
    (i32.load offset=12 (call $find (local.get 0))))
  (func (export "init") (param i32)
    (i32.store (i32.const 8192) (i32.const 1))
    (i32.store (i32.const 4392) (i32.load (i32.const 196))))
  ;; Logs each value, and refuses 0.
  (func (export "setInputSignal") (param i32 i32 i32)
    (call $show)
    (call $write)
    (if (i32.eqz (i32.load (i32.const 256))) (then (call $print) (call $exception (i32.const 4))))
    (memory.copy
      (call $signal (i32.add (i32.load offset=8 (call $find (local.get 0))) (local.get 2)))
      (i32.const 256) (i32.const 32)))
  (func (export "getWitness") (param i32)
    (memory.copy (i32.const 256) (call $signal (local.get 0)) (i32.const 32)))
  (func (export "getMessageChar") (result i32)
    (global.set $letter (i32.add (global.get $letter) (i32.const 1)))
    (i32.load8_u (global.get $letter))))
