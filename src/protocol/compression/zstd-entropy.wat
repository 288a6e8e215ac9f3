;; Checks the entropy coding of a compressed zstd block. `zstd-entropy.ts` is its only caller.
;; After a change: npm run unit -- wasm-modules -u
;;
;;   block: literals header, [Huffman tree], [jump table], 1 or 4 streams, sequences header, [tables], stream
;;
;; Sections are those of RFC 8878. A name that ends in `Bit` is an address in bits.
;;
;;   address  content
;;         0  the Huffman table: for any 11 bits, the length of the code with which they begin
;;      3000  for each Huffman weight, its number of symbols
;;      3100  for each FSE state of the weights: the weight; at 3200, the bits to read; at 3300, the baseline
;;      3400  for each symbol of the last FSE table, its probability; -1 stands for "less than 1"
;;
;; Invariants:
;; - libzstd has accepted the block. Its checks are not repeated.
;; - Only the Huffman table carries over from one block to the next.
;; - Streams are read backwards. The room before the block covers the longest overrun, which is 44 KiB.
(module
  (import "host" "memory" (memory 1))
  ;; Throws. Takes an index into `FAULTS`.
  (import "host" "refuse" (func $refuse (param i32)))
  (global $INEXACT_STREAM i32 (i32.const 0))
  (global $LONG_CODE i32 (i32.const 1))
  (global $UNUSUAL_TABLE i32 (i32.const 2))
  (global $LONG_ZERO_COUNT i32 (i32.const 3))

  (func (export "checkBlock") (param $at i32) (param $end i32)
    (call $checkSequenceTables (call $checkLiterals (local.get $at)) (local.get $end)))

  ;; Returns the end of the literals section (§3.1.1.3.1). Its types are raw, run, compressed and treeless.
  (func $checkLiterals (param $at i32) (result i32)
    (local $type i32) (local $format i32) (local $sizeBit i32) (local $width i32) (local $literals i32)
    (local $end i32)
    (local.set $type (i32.and (i32.load8_u (local.get $at)) (i32.const 3)))
    (local.set $format (i32.and (i32.shr_u (i32.load8_u (local.get $at)) (i32.const 2)) (i32.const 3)))
    (local.set $sizeBit (i32.add (call $bitOf (local.get $at)) (i32.const 4)))
    (if (i32.lt_u (local.get $type) (i32.const 2))
      (then
        (local.set $literals (i32.shr_u (i32.load8_u (local.get $at)) (i32.const 3)))
        (if (i32.and (local.get $format) (i32.const 1))
          (then
            (local.set $width
              (select (i32.const 12) (i32.const 20) (i32.eq (local.get $format) (i32.const 1))))
            (local.set $literals (call $read (local.get $sizeBit) (local.get $width)))))
        (local.set $at (call $byteAfter (i32.add (local.get $sizeBit) (local.get $width))))
        (return (i32.add (local.get $at) (select (i32.const 1) (local.get $literals) (local.get $type))))))
    ;; Two sizes of 10, 10, 14 or 18 bits.
    (local.set $width (i32.add (i32.const 6) (i32.shl (local.get $format) (i32.const 2))))
    (if (i32.eqz (local.get $format)) (then (local.set $width (i32.const 10))))
    (local.set $literals (call $read (local.get $sizeBit) (local.get $width)))
    (local.set $sizeBit (i32.add (local.get $sizeBit) (local.get $width)))
    (local.set $at (call $byteAfter (i32.add (local.get $sizeBit) (local.get $width))))
    (local.set $end (i32.add (local.get $at) (call $read (local.get $sizeBit) (local.get $width))))
    (if (i32.eq (local.get $type) (i32.const 2)) (then (local.set $at (call $readTree (local.get $at)))))
    (if (local.get $format)
      (then (call $checkFourStreams (local.get $at) (local.get $end) (local.get $literals)))
      ;; libzstd is exact for a single stream, unless it reuses a table that it has built for four.
      (else
        (if (i32.eq (local.get $type) (i32.const 3))
          (then (call $finish (local.get $at) (call $endMarkBit (local.get $end)) (local.get $literals))))))
    (local.get $end))

  ;; Each code waits for the length of the one before, so the streams are walked side by side.
  (func $checkFourStreams (param $jumpTable i32) (param $end i32) (param $literals i32)
    (local $a i32) (local $b i32) (local $c i32) (local $d i32) (local $codes i32) (local $lastCodes i32)
    (local $aBit i32) (local $bBit i32) (local $cBit i32) (local $dBit i32)
    (local $aBits i64) (local $bBits i64) (local $cBits i64) (local $dBits i64) (local $left i32)
    (local.set $a (i32.add (local.get $jumpTable) (i32.const 6)))
    (local.set $b (i32.add (local.get $a) (i32.load16_u (local.get $jumpTable))))
    (local.set $c (i32.add (local.get $b) (i32.load16_u offset=2 (local.get $jumpTable))))
    (local.set $d (i32.add (local.get $c) (i32.load16_u offset=4 (local.get $jumpTable))))
    (local.set $aBit (call $endMarkBit (local.get $b)))
    (local.set $bBit (call $endMarkBit (local.get $c)))
    (local.set $cBit (call $endMarkBit (local.get $d)))
    (local.set $dBit (call $endMarkBit (local.get $end)))
    (local.set $codes (i32.shr_u (i32.add (local.get $literals) (i32.const 3)) (i32.const 2)))
    (local.set $lastCodes (i32.sub (local.get $literals) (i32.mul (local.get $codes) (i32.const 3))))
    (loop $next
      (if (i32.ge_s (local.get $lastCodes) (i32.const 5))
        (then
          (local.set $aBits (call $bitsBefore (local.get $aBit)))
          (local.set $bBits (call $bitsBefore (local.get $bBit)))
          (local.set $cBits (call $bitsBefore (local.get $cBit)))
          (local.set $dBits (call $bitsBefore (local.get $dBit)))
          (local.set $left (i32.const 5))
          (loop $code
            (local.set $aBits (call $skip (local.get $aBits)))
            (local.set $bBits (call $skip (local.get $bBits)))
            (local.set $cBits (call $skip (local.get $cBits)))
            (local.set $dBits (call $skip (local.get $dBits)))
            (br_if $code (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
          (local.set $aBit (call $advance (local.get $aBits) (local.get $aBit)))
          (local.set $bBit (call $advance (local.get $bBits) (local.get $bBit)))
          (local.set $cBit (call $advance (local.get $cBits) (local.get $cBit)))
          (local.set $dBit (call $advance (local.get $dBits) (local.get $dBit)))
          (local.set $codes (i32.sub (local.get $codes) (i32.const 5)))
          (local.set $lastCodes (i32.sub (local.get $lastCodes) (i32.const 5)))
          (br $next))))
    (call $finish (local.get $a) (local.get $aBit) (local.get $codes))
    (call $finish (local.get $b) (local.get $bBit) (local.get $codes))
    (call $finish (local.get $c) (local.get $cBit) (local.get $codes))
    (call $finish (local.get $d) (local.get $dBit) (local.get $lastCodes)))

  ;; The place of the marker tells how many bits were shifted out.
  (func $advance (param $bits i64) (param $bit i32) (result i32)
    (i32.sub (local.get $bit) (i32.wrap_i64 (i64.ctz (local.get $bits)))))

  (func $skip (param $bits i64) (result i64)
    (i64.shl (local.get $bits) (i64.load8_u (i32.wrap_i64 (i64.shr_u (local.get $bits) (i64.const 53))))))

  ;; Skips the remaining codes of a stream, which must lead exactly to its $start (§4.2.2).
  (func $finish (param $start i32) (param $bit i32) (param $codes i32)
    (local $prefix i32)
    (loop $next
      (if (i32.gt_s (local.get $codes) (i32.const 0))
        (then
          (local.set $prefix (call $read (i32.sub (local.get $bit) (i32.const 11)) (i32.const 11)))
          (local.set $bit (i32.sub (local.get $bit) (i32.load8_u (local.get $prefix))))
          (local.set $codes (i32.sub (local.get $codes) (i32.const 1)))
          (br $next))))
    (if (i32.ne (local.get $bit) (call $bitOf (local.get $start)))
      (then (call $refuse (global.get $INEXACT_STREAM)))))

  ;; Fills the Huffman table from the description of a tree, and returns its end (§4.2.1).
  (func $readTree (param $at i32) (result i32)
    (local $header i32) (local $bit i32) (local $endBit i32)
    (local.set $header (i32.load8_u (local.get $at)))
    (local.set $at (i32.add (local.get $at) (i32.const 1)))
    (v128.store (i32.const 3000) (v128.const i64x2 0 0))
    (if (result i32) (i32.lt_u (local.get $header) (i32.const 128))
      (then
        (call $countCompressedWeights (local.get $at) (i32.add (local.get $at) (local.get $header)))
        (i32.add (local.get $at) (local.get $header)))
      (else
        (local.set $bit (call $bitOf (local.get $at)))
        (local.set $endBit
          (i32.add (local.get $bit) (i32.shl (i32.sub (local.get $header) (i32.const 127)) (i32.const 2))))
        ;; The upper half of a byte comes first.
        (loop $next
          (call $countWeight (call $read (i32.xor (local.get $bit) (i32.const 4)) (i32.const 4)))
          (local.set $bit (i32.add (local.get $bit) (i32.const 4)))
          (br_if $next (i32.lt_u (local.get $bit) (local.get $endBit))))
        (call $byteAfter (local.get $endBit))))
    (call $fillCodeLengths))

  ;; A byte is enough, because a tree lists at most 255 weights.
  (func $countWeight (param $weight i32)
    (i32.store8 offset=3000 (local.get $weight)
      (i32.add (i32.load8_u offset=3000 (local.get $weight)) (i32.const 1))))

  ;; Codes are ordered by their weight, so the table has one run for each length (§4.2.1.3).
  (func $fillCodeLengths
    (local $weight i32) (local $total i32) (local $length i32) (local $lastWeight i32) (local $symbols i32)
    (local $at i32) (local $end i32)
    (local.set $weight (i32.const 12))
    (loop $sum
      (local.set $total
        (i32.add (i32.shl (local.get $total) (i32.const 1)) (i32.load8_u offset=3000 (local.get $weight))))
      (br_if $sum (local.tee $weight (i32.sub (local.get $weight) (i32.const 1)))))
    (local.set $length (call $widthOf (local.get $total)))
    (if (i32.gt_u (local.get $length) (i32.const 11)) (then (call $refuse (global.get $LONG_CODE))))
    ;; The last weight is implied: it completes a power of two.
    (local.set $lastWeight
      (call $widthOf (i32.sub (i32.shl (i32.const 1) (local.get $length)) (local.get $total))))
    (loop $run
      (local.set $weight (i32.add (local.get $weight) (i32.const 1)))
      (local.set $symbols
        (i32.add
          (i32.load8_u offset=3000 (local.get $weight))
          (i32.eq (local.get $weight) (local.get $lastWeight))))
      (local.set $at (local.get $end))
      (local.set $end
        (i32.add (local.get $at) (i32.shl (local.get $symbols) (i32.sub (i32.const 11) (local.get $length)))))
      (loop $fill
        (call $store64 (local.get $at) (i8x16.splat (local.get $length)))
        (br_if $fill (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 64))) (local.get $end))))
      (br_if $run (local.tee $length (i32.sub (local.get $length) (i32.const 1))))))

  (func $store64 (param $at i32) (param $bytes v128)
    (v128.store offset=0 (local.get $at) (local.get $bytes))
    (v128.store offset=16 (local.get $at) (local.get $bytes))
    (v128.store offset=32 (local.get $at) (local.get $bytes))
    (v128.store offset=48 (local.get $at) (local.get $bytes)))

  ;; Two states take turns, until one of them needs more bits than the stream has left (§4.2.1.2).
  (func $countCompressedWeights (param $at i32) (param $end i32)
    (local $startBit i32) (local $bit i32) (local $width i32) (local $state i32) (local $other i32)
    (local $next i32)
    (local.set $startBit (call $bitOf (call $readTable (local.get $at) (local.get $end) (i32.const 11))))
    (local.set $width (call $accuracyLog (local.get $at)))
    (call $buildWeightStates (i32.shl (i32.const 1) (local.get $width)))
    (local.set $bit (i32.sub (call $endMarkBit (local.get $end)) (local.get $width)))
    (local.set $state (call $read (local.get $bit) (local.get $width)))
    (local.set $bit (i32.sub (local.get $bit) (local.get $width)))
    (local.set $other (call $read (local.get $bit) (local.get $width)))
    (loop $turn
      (call $countWeight (i32.load8_u offset=3100 (local.get $state)))
      (local.set $width (i32.load8_u offset=3200 (local.get $state)))
      (local.set $bit (i32.sub (local.get $bit) (local.get $width)))
      (local.set $next
        (i32.add (i32.load8_u offset=3300 (local.get $state))
          (call $read (local.get $bit) (local.get $width))))
      (local.set $state (local.get $other))
      (local.set $other (local.get $next))
      (br_if $turn (i32.ge_s (local.get $bit) (local.get $startBit))))
    (call $countWeight (i32.load8_u offset=3100 (local.get $state)))
    (if (i32.ne (i32.add (local.get $bit) (local.get $width)) (local.get $startBit))
      (then (call $refuse (global.get $INEXACT_STREAM)))))

  ;; Builds the states from the probabilities, which it uses up (§4.1.1).
  (func $buildWeightStates (param $states i32)
    (local $weight i32) (local $spread i32) (local $step i32) (local $state i32) (local $left i32)
    (local $rank i32) (local $width i32)
    ;; Weights with a probability of less than 1 get the last states.
    (local.set $spread (local.get $states))
    (loop $rare
      (if (i32.lt_s (i32.load8_s offset=3400 (local.get $weight)) (i32.const 0))
        (then
          (local.set $spread (i32.sub (local.get $spread) (i32.const 1)))
          (i32.store8 offset=3100 (local.get $spread) (local.get $weight))))
      (br_if $rare (i32.le_u (local.tee $weight (i32.add (local.get $weight) (i32.const 1))) (i32.const 11))))
    ;; The others are spread over the rest. There are 32 or 64 states.
    (local.set $step (select (i32.const 23) (i32.const 43) (i32.eq (local.get $states) (i32.const 32))))
    (local.set $weight (i32.const 0))
    (loop $each
      (local.set $left (i32.load8_s offset=3400 (local.get $weight)))
      (if (i32.lt_s (local.get $left) (i32.const 0))
        (then (i32.store8 offset=3400 (local.get $weight) (i32.const 1))))
      (loop $place
        (if (i32.gt_s (local.get $left) (i32.const 0))
          (then
            (if (i32.lt_u (local.get $state) (local.get $spread))
              (then
                (i32.store8 offset=3100 (local.get $state) (local.get $weight))
                (local.set $left (i32.sub (local.get $left) (i32.const 1)))))
            (local.set $state (i32.add (local.get $state) (local.get $step)))
            (local.set $state (i32.and (local.get $state) (i32.sub (local.get $states) (i32.const 1))))
            (br $place))))
      (br_if $each (i32.le_u (local.tee $weight (i32.add (local.get $weight) (i32.const 1))) (i32.const 11))))
    ;; The states of a weight are ranked from its probability upwards.
    (local.set $state (i32.const 0))
    (loop $next
      (local.set $weight (i32.load8_u offset=3100 (local.get $state)))
      (local.set $rank (i32.load8_u offset=3400 (local.get $weight)))
      (i32.store8 offset=3400 (local.get $weight) (i32.add (local.get $rank) (i32.const 1)))
      (local.set $width (i32.sub (i32.clz (local.get $rank)) (i32.clz (local.get $states))))
      (i32.store8 offset=3200 (local.get $state) (local.get $width))
      (i32.store8 offset=3300 (local.get $state)
        (i32.sub (i32.shl (local.get $rank) (local.get $width)) (local.get $states)))
      (local.set $state (i32.add (local.get $state) (i32.const 1)))
      (br_if $next (i32.lt_u (local.get $state) (local.get $states)))))

  ;; Reads the probabilities of an FSE table, and returns their end (§4.1.1). Go's decoder needs four bytes
  ;; before $end, and two symbols.
  (func $readTable (param $at i32) (param $end i32) (param $symbolMax i32) (result i32)
    (local $bit i32) (local $states i32) (local $valueMax i32) (local $symbol i32) (local $width i32)
    (local $half i32) (local $shortValues i32) (local $bits i32) (local $value i32) (local $isLong i32)
    (local $zeros i32)
    (v128.store (i32.const 3400) (v128.const i64x2 0 0))
    (local.set $bit (i32.add (call $bitOf (local.get $at)) (i32.const 4)))
    (local.set $states (i32.shl (i32.const 1) (call $accuracyLog (local.get $at))))
    ;; A value is a probability plus 1.
    (local.set $valueMax (i32.add (local.get $states) (i32.const 1)))
    (loop $next
      ;; The smallest values take $width bits, and the others one more. No branch could predict which.
      (local.set $width (i32.sub (i32.const 31) (i32.clz (local.get $valueMax))))
      (local.set $half (i32.shl (i32.const 1) (local.get $width)))
      (local.set $shortValues
        (call $lowBits (i32.xor (local.get $valueMax) (i32.const -1)) (local.get $width)))
      (local.set $bits (call $bitsFrom (local.get $bit)))
      (local.set $value (call $lowBits (local.get $bits) (local.get $width)))
      (local.set $isLong (i32.ge_u (local.get $value) (local.get $shortValues)))
      (local.set $value
        (select
          (i32.add (local.get $value) (i32.sub (local.get $half) (local.get $shortValues)))
          (local.get $value)
          (i32.and (local.get $isLong) (i32.shr_u (local.get $bits) (local.get $width)))))
      (local.set $bit (i32.add (i32.add (local.get $bit) (local.get $width)) (local.get $isLong)))
      (i32.store8 offset=3400 (local.get $symbol) (i32.sub (local.get $value) (i32.const 1)))
      (local.set $symbol (i32.add (local.get $symbol) (i32.const 1)))
      (if (i32.eq (local.get $value) (i32.const 1))
        (then
          (loop $repeat
            (local.set $zeros (call $read (local.get $bit) (i32.const 2)))
            (local.set $bit (i32.add (local.get $bit) (i32.const 2)))
            (local.set $symbol (i32.add (local.get $symbol) (local.get $zeros)))
            (br_if $repeat (i32.eq (local.get $zeros) (i32.const 3))))))
      (local.set $valueMax
        (i32.sub (local.get $valueMax)
          (select (i32.sub (local.get $value) (i32.const 1)) (i32.const 1) (local.get $value))))
      (br_if $next (i32.gt_s (local.get $valueMax) (i32.const 1))))
    (if (i32.or
          (i32.gt_u (i32.sub (local.get $symbol) (i32.const 1)) (local.get $symbolMax))
          (i32.or
            (i32.gt_u (local.get $value) (local.get $states))
            (i32.lt_s (i32.sub (local.get $end) (local.get $at)) (i32.const 4))))
      (then (call $refuse (global.get $UNUSUAL_TABLE))))
    (call $byteAfter (local.get $bit)))

  ;; Reads the header of the sequences section (§3.1.1.3.2.1). libzstd checks its stream exactly.
  (func $checkSequenceTables (param $at i32) (param $end i32)
    (local $count i32) (local $modes i32)
    ;; Older versions of libzstd expect tables after the bytes 80 00.
    (if (i32.eq (i32.load16_u (local.get $at)) (i32.const 0x80))
      (then (call $refuse (global.get $LONG_ZERO_COUNT))))
    (local.set $count (i32.load8_u (local.get $at)))
    (local.set $at (i32.add (local.get $at) (i32.ge_u (local.get $count) (i32.const 128))))
    (local.set $at (i32.add (local.get $at) (i32.eq (local.get $count) (i32.const 255))))
    (local.set $modes (i32.load8_u offset=1 (local.get $at)))
    (local.set $at (i32.add (local.get $at) (i32.const 2)))
    (if (i32.gt_u (local.get $at) (local.get $end)) (then (return)))
    ;; Literal lengths, offsets and match lengths. Go lacks the offset code 31, which no batch can use.
    (local.get $at)
    (call $skipTable (local.get $end) (i32.shr_u (local.get $modes) (i32.const 6)) (i32.const 35))
    (call $skipTable (local.get $end) (i32.shr_u (local.get $modes) (i32.const 4)) (i32.const 30))
    (call $skipTable (local.get $end) (i32.shr_u (local.get $modes) (i32.const 2)) (i32.const 52))
    (drop))

  ;; Mode 1 has a single byte, mode 2 an FSE table, and the others have nothing.
  (func $skipTable (param $at i32) (param $end i32) (param $mode i32) (param $symbolMax i32) (result i32)
    (local.set $mode (i32.and (local.get $mode) (i32.const 3)))
    (if (result i32) (i32.eq (local.get $mode) (i32.const 2))
      (then (call $readTable (local.get $at) (local.get $end) (local.get $symbolMax)))
      (else (i32.add (local.get $at) (i32.eq (local.get $mode) (i32.const 1))))))

  (func $accuracyLog (param $table i32) (result i32)
    (i32.add (i32.and (i32.load8_u (local.get $table)) (i32.const 15)) (i32.const 5)))

  ;; A stream is read backwards from the highest bit that is set in its last byte.
  (func $endMarkBit (param $end i32) (result i32)
    (local $byte i32)
    (local.set $byte (i32.load8_u (i32.sub (local.get $end) (i32.const 1))))
    (if (i32.eqz (local.get $byte)) (then (call $refuse (global.get $INEXACT_STREAM))))
    (i32.add (call $bitOf (local.get $end)) (i32.sub (call $widthOf (local.get $byte)) (i32.const 9))))

  ;; Returns at least 56 bits, aligned to the left. The lowest bit is set as a marker.
  (func $bitsBefore (param $bit i32) (result i64)
    (i64.shl
      (i64.load (i32.sub (i32.shr_u (local.get $bit) (i32.const 3)) (i32.const 7)))
      (i64.extend_i32_u (i32.sub (i32.const 8) (i32.and (local.get $bit) (i32.const 7)))))
    (i64.or (i64.const 1)))

  ;; Returns at least 25 bits, aligned to the right.
  (func $bitsFrom (param $bit i32) (result i32)
    (i32.shr_u (i32.load (i32.shr_u (local.get $bit) (i32.const 3)))
      (i32.and (local.get $bit) (i32.const 7))))

  (func $read (param $bit i32) (param $width i32) (result i32)
    (call $lowBits (call $bitsFrom (local.get $bit)) (local.get $width)))

  (func $lowBits (param $bits i32) (param $width i32) (result i32)
    (i32.and (local.get $bits) (i32.sub (i32.shl (i32.const 1) (local.get $width)) (i32.const 1))))

  (func $widthOf (param $value i32) (result i32) (i32.sub (i32.const 32) (i32.clz (local.get $value))))

  (func $bitOf (param $at i32) (result i32) (i32.shl (local.get $at) (i32.const 3)))

  (func $byteAfter (param $bit i32) (result i32)
    (i32.shr_u (i32.add (local.get $bit) (i32.const 7)) (i32.const 3))))
