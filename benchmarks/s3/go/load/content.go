package main

// An object repeats a pattern of random bytes, from a place that its number decides. So an object of any size
// needs no memory. The pattern's length is a prime, so chunks that a server has swapped differ.

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"sync"
)

var (
	pattern = make([]byte, 1_048_573)
	buffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}
)

func init() { rand.NewChaCha8([32]byte{}).Read(pattern) }

// content has no end. Read produces its bytes, and Write compares them.
type content struct{ position int }

func contentOf(number int64) *content { return &content{int(number * 4099 % int64(len(pattern)))} }

func (c *content) next(lengthMax int) []byte {
	part := pattern[c.position:min(c.position+lengthMax, len(pattern))]
	c.position = (c.position + len(part)) % len(pattern)
	return part
}

func (c *content) Read(into []byte) (int, error) { return copy(into, c.next(len(into))), nil }

func (c *content) Write(received []byte) (int, error) {
	for rest, isEqual := received, true; len(rest) > 0; {
		if rest, isEqual = bytes.CutPrefix(rest, c.next(len(rest))); !isEqual {
			return 0, errors.New("an object has other bytes than were stored")
		}
	}
	return len(received), nil
}
