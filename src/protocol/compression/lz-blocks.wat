;; Decodes LZ4 and Snappy blocks within one fixed memory. `lz-blocks.ts` is its only caller.
;; After a change: npm run unit -- wasm-modules -u
;;
;; Both formats alternate between literals, which are copied from the input, and matches, which repeat earlier
;; output. All parameters are addresses. A decoder returns the end of its output, or 0 if the block is
;; malformed or would pass $outEnd.
;;
;; Invariants:
;; - Every byte of an accepted output comes from its own input, never from what an earlier call has left.
;; - Copies move 16 to 64 bytes at a time, and may write up to 64 bytes after $outEnd. The input lies before
;;   the output, so literals that pass $inEnd are read within the memory, and refused afterwards.
(module
  (import "host" "memory" (memory 1))

  ;; Fills $to..$end. The source must lie at least 16 bytes before it.
  (func $copy (param $from i32) (param $to i32) (param $end i32)
    (loop $next
      (v128.store (local.get $to) (v128.load (local.get $from)))
      (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $from)))
      (local.set $from (i32.add (local.get $from) (i32.const 32)))
      (local.set $to (i32.add (local.get $to) (i32.const 32)))
      (br_if $next (i32.lt_u (local.get $to) (local.get $end)))))

  ;; Covers most matches without a branch on their length, which the processor could not predict.
  (func $copy64 (param $from i32) (param $to i32)
    (v128.store offset=0 (local.get $to) (v128.load offset=0 (local.get $from)))
    (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $from)))
    (v128.store offset=32 (local.get $to) (v128.load offset=32 (local.get $from)))
    (v128.store offset=48 (local.get $to) (v128.load offset=48 (local.get $from))))

  ;; Fills $to..$end with the $distance bytes before it. A short pattern is doubled until $copy can take it.
  (func $repeat (param $distance i32) (param $to i32) (param $end i32)
    (local $from i32)
    (local.set $from (i32.sub (local.get $to) (local.get $distance)))
    (if (i32.lt_u (local.get $distance) (i32.const 16))
      (then
        (loop $double
          (v128.store (local.get $to) (v128.load (local.get $from)))
          (local.set $to (i32.add (local.get $to) (local.get $distance)))
          (local.set $distance (i32.shl (local.get $distance) (i32.const 1)))
          (br_if $double (i32.lt_u (local.get $distance) (i32.const 16))))))
    (call $copy (local.get $from) (local.get $to) (local.get $end)))

  ;; The content checksum of an LZ4 frame is xxHash32, which takes stripes of 16 bytes into four lanes. Both
  ;; hashing and decoding mostly wait for their own last step, so a stripe for each sequence is nearly free.
  (global $lanes (mut v128) (v128.const i32x4 0 0 0 0))
  (global $hashedEnd (mut i32) (i32.const 0))
  ;; V8 would build a constant again for each use.
  (global $prime1 (mut v128) (v128.const i32x4 0x9e3779b1 0x9e3779b1 0x9e3779b1 0x9e3779b1))
  (global $prime2 (mut v128) (v128.const i32x4 0x85ebca77 0x85ebca77 0x85ebca77 0x85ebca77))

  (func $stripe (param $state v128) (param $at i32) (param $p1 v128) (param $p2 v128) (result v128)
    (local.set $state (i32x4.add (local.get $state) (i32x4.mul (v128.load (local.get $at)) (local.get $p2))))
    (i32x4.mul
      (v128.or (i32x4.shl (local.get $state) (i32.const 13)) (i32x4.shr_u (local.get $state) (i32.const 19)))
      (local.get $p1)))

  ;; Lets `lz4` hash its output from $start on. With an address beyond the memory, it hashes nothing.
  (func (export "beginHash") (param $start i32)
    (global.set $lanes (v128.const i32x4 0x24234428 0x85ebca77 0 0x61c8864f))
    (global.set $hashedEnd (local.get $start)))

  (func $round (param $lane i32) (param $word i32) (result i32)
    (i32.mul
      (i32.rotl (i32.add (local.get $lane) (i32.mul (local.get $word) (i32.const 0x85ebca77))) (i32.const 13))
      (i32.const 0x9e3779b1)))

  ;; Hashes the remaining whole stripes before $end, and returns the merged lanes. With nothing else to do,
  ;; four scalars are faster than a vector.
  (func (export "endHash") (param $end i32) (result i32)
    (local $a i32) (local $b i32) (local $c i32) (local $d i32) (local $at i32)
    (local.set $a (i32x4.extract_lane 0 (global.get $lanes)))
    (local.set $b (i32x4.extract_lane 1 (global.get $lanes)))
    (local.set $c (i32x4.extract_lane 2 (global.get $lanes)))
    (local.set $d (i32x4.extract_lane 3 (global.get $lanes)))
    (local.set $at (global.get $hashedEnd))
    (loop $next
      (if (i32.le_u (i32.add (local.get $at) (i32.const 16)) (local.get $end))
        (then
          (local.set $a (call $round (local.get $a) (i32.load offset=0 (local.get $at))))
          (local.set $b (call $round (local.get $b) (i32.load offset=4 (local.get $at))))
          (local.set $c (call $round (local.get $c) (i32.load offset=8 (local.get $at))))
          (local.set $d (call $round (local.get $d) (i32.load offset=12 (local.get $at))))
          (local.set $at (i32.add (local.get $at) (i32.const 16)))
          (br $next))))
    (i32.add
      (i32.add (i32.rotl (local.get $a) (i32.const 1)) (i32.rotl (local.get $b) (i32.const 7)))
      (i32.add (i32.rotl (local.get $c) (i32.const 12)) (i32.rotl (local.get $d) (i32.const 18)))))

  ;; Reads the rest of an LZ4 length whose four bits are all set. Returns the next address, and the length.
  (func $longLength (param $in i32) (param $inEnd i32) (result i32 i32)
    (local $length i32) (local $byte i32)
    (local.set $length (i32.const 15))
    (loop $next
      (local.set $byte (i32.load8_u (local.get $in)))
      (local.set $in (i32.add (local.get $in) (i32.const 1)))
      (local.set $length (i32.add (local.get $length) (local.get $byte)))
      (if (i32.eq (local.get $byte) (i32.const 255))
        (then (br_if $next (i32.lt_u (local.get $in) (local.get $inEnd))))))
    (local.get $in)
    (local.get $length))

  ;; sequence: token (literal length: 4 bits, match length - 4: 4 bits), literals, distance uint16
  ;; The last sequence ends after its literals.
  (func (export "lz4")
    (param $in i32) (param $inEnd i32) (param $out i32) (param $outEnd i32) (result i32)
    (local $token i32) (local $length i32) (local $distance i32) (local $from i32) (local $match i32)
    (local $state v128) (local $hashed i32) (local $p1 v128) (local $p2 v128) (local $window i32)
    (local $isLong i32)
    (local.set $window (local.get $out))
    (local.set $state (global.get $lanes))
    (local.set $hashed (global.get $hashedEnd))
    (local.set $p1 (global.get $prime1))
    (local.set $p2 (global.get $prime2))
    (block $refuse
      (loop $sequence
        ;; The hash stays behind the newest stores, which a load would have to wait for.
        (if (i32.lt_u (i32.add (local.get $hashed) (i32.const 256)) (local.get $out))
          (then
            (local.set $state (call $stripe (local.get $state) (local.get $hashed) (local.get $p1) (local.get $p2)))
            (local.set $hashed (i32.add (local.get $hashed) (i32.const 16)))))
        (local.set $token (i32.load8_u (local.get $in)))
        (local.set $from (i32.add (local.get $in) (i32.const 1)))
        (local.set $length (i32.shr_u (local.get $token) (i32.const 4)))
        ;; Short literals fit into the slack, so their bounds are checked only with what follows them.
        (if (i32.lt_u (local.get $length) (i32.const 15))
          (then (v128.store (local.get $out) (v128.load (local.get $from))))
          (else
            (call $longLength (local.get $from) (local.get $inEnd)) (local.set $length) (local.set $from)
            (br_if $refuse (i32.gt_u (i32.add (local.get $out) (local.get $length)) (local.get $outEnd)))
            (call $copy (local.get $from) (local.get $out) (i32.add (local.get $out) (local.get $length)))))
        (local.set $in (i32.add (local.get $from) (local.get $length)))
        (local.set $out (i32.add (local.get $out) (local.get $length)))
        (if (i32.ge_u (local.get $in) (local.get $inEnd))
          (then
            (br_if $refuse (i32.gt_u (local.get $in) (local.get $inEnd)))
            (br_if $refuse (i32.gt_u (local.get $out) (local.get $outEnd)))
            ;; The rules of `requirePortableLz4`.
            (br_if $refuse (i32.and (local.get $token) (i32.const 15)))
            (if (local.get $match)
              (then
                (br_if $refuse (i32.lt_u (local.get $length) (i32.const 5)))
                (br_if $refuse (i32.gt_u (i32.add (local.get $match) (i32.const 12)) (local.get $outEnd)))))
            (global.set $lanes (local.get $state))
            (global.set $hashedEnd (local.get $hashed))
            (return (local.get $out))))

        ;; If the input ends within this match, the check of the next literals refuses it.
        (local.set $distance (i32.load16_u (local.get $in)))
        (local.set $in (i32.add (local.get $in) (i32.const 2)))
        (local.set $length (i32.and (local.get $token) (i32.const 15)))
        ;; The first further byte of a length is added without a branch. 270 is 15 + 255.
        (local.set $isLong (i32.eq (local.get $length) (i32.const 15)))
        (local.set $length
          (i32.add (local.get $length) (i32.mul (local.get $isLong) (i32.load8_u (local.get $in)))))
        (if (i32.eq (local.get $length) (i32.const 270))
          (then (call $longLength (local.get $in) (local.get $inEnd)) (local.set $length) (local.set $in))
          (else (local.set $in (i32.add (local.get $in) (local.get $isLong)))))
        (local.set $match (local.get $out))
        (local.set $out (i32.add (local.get $match) (i32.add (local.get $length) (i32.const 4))))
        (br_if $refuse (i32.gt_u (local.get $out) (local.get $outEnd)))
        ;; A distance of 0 wraps around, and is refused too.
        (br_if $refuse
          (i32.ge_u (i32.sub (local.get $distance) (i32.const 1)) (i32.sub (local.get $match) (local.get $window))))
        (if (i32.ge_u (local.get $distance) (i32.const 16))
          (then
            (call $copy64 (i32.sub (local.get $match) (local.get $distance)) (local.get $match))
            (br_if $sequence (i32.le_u (local.get $length) (i32.const 60)))))
        (call $repeat (local.get $distance) (local.get $match) (local.get $out))
        (br $sequence)))
    (i32.const 0))

  ;; Reads a little-endian number of one to four bytes.
  (func $uint (param $in i32) (param $bytes i32) (result i32)
    (i32.and
      (i32.load (local.get $in))
      (i32.shr_u (i32.const -1) (i32.sub (i32.const 32) (i32.shl (local.get $bytes) (i32.const 3))))))

  ;; $in is the address after the block's size. The low two bits of an element's first byte are its kind:
  ;;   0     literals; length - 1 in 6 bits, where 60 to 63 mean that it follows in 1 to 4 bytes
  ;;   1     match; length - 4 in 3 bits, distance in the other 3 and one more byte
  ;;   2, 3  match; length - 1 in 6 bits, distance in 2 or 4 more bytes
  (func (export "snappy") (param $in i32) (param $inEnd i32) (param $out i32) (param $outEnd i32) (result i32)
    (local $window i32) (local $tag i32) (local $kind i32) (local $width i32) (local $isShort i32)
    (local $last i32) (local $distance i32) (local $end i32)
    (local.set $window (local.get $out))
    (block $refuse
      (loop $element
        (local.set $tag (i32.load8_u (local.get $in)))
        (local.set $in (i32.add (local.get $in) (i32.const 1)))
        (local.set $kind (i32.and (local.get $tag) (i32.const 3)))
        ;; $last is the length - 1, because the length itself can overflow.
        (local.set $last (i32.shr_u (local.get $tag) (i32.const 2)))
        (if (i32.eqz (local.get $kind))
          (then
            (if (i32.ge_u (local.get $last) (i32.const 60))
              (then
                (local.set $width (i32.sub (local.get $last) (i32.const 59)))
                ;; The library, which reads stored batches, requires four bytes here whatever the width.
                (br_if $refuse (i32.gt_u (i32.add (local.get $in) (i32.const 4)) (local.get $inEnd)))
                (local.set $last (call $uint (local.get $in) (local.get $width)))
                (local.set $in (i32.add (local.get $in) (local.get $width)))))
            (br_if $refuse (i32.ge_u (local.get $last) (i32.sub (local.get $outEnd) (local.get $out))))
            (local.set $end (i32.add (local.get $out) (i32.add (local.get $last) (i32.const 1))))
            (call $copy (local.get $in) (local.get $out) (local.get $end))
            (local.set $in (i32.add (local.get $in) (i32.add (local.get $last) (i32.const 1)))))
          (else
            ;; No branch depends on the kind of a match, because the processor could not predict it.
            (local.set $isShort (i32.eq (local.get $kind) (i32.const 1)))
            (local.set $width (i32.shl (i32.const 1) (i32.sub (local.get $kind) (i32.const 1))))
            (local.set $distance
              (i32.or
                (call $uint (local.get $in) (local.get $width))
                (select
                  (i32.shl (i32.and (local.get $tag) (i32.const 0xe0)) (i32.const 3))
                  (i32.const 0)
                  (local.get $isShort))))
            (local.set $last
              (select
                (i32.add (i32.and (local.get $last) (i32.const 7)) (i32.const 3))
                (local.get $last)
                (local.get $isShort)))
            (local.set $in (i32.add (local.get $in) (local.get $width)))
            (local.set $end (i32.add (local.get $out) (i32.add (local.get $last) (i32.const 1))))
            (br_if $refuse (i32.gt_u (local.get $end) (local.get $outEnd)))
            (br_if $refuse
              (i32.ge_u
                (i32.sub (local.get $distance) (i32.const 1))
                (i32.sub (local.get $out) (local.get $window))))
            (if (i32.ge_u (local.get $distance) (i32.const 16))
              (then (call $copy64 (i32.sub (local.get $out) (local.get $distance)) (local.get $out)))
              (else (call $repeat (local.get $distance) (local.get $out) (local.get $end))))))
        (local.set $out (local.get $end))
        (br_if $element (i32.lt_u (local.get $in) (local.get $inEnd))))
      (if (i32.eq (local.get $in) (local.get $inEnd)) (then (return (local.get $out)))))
    (i32.const 0)))
