package main

// Measures what the disk allows without a broker: how many bytes it syncs, and how long a small synced write
// takes.

import (
	"errors"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	blockBytes     = 4 << 10 // O_DIRECT needs whole blocks
	largeBytes     = 1 << 20
	largeRingBytes = 128 << 20
	smallRingBytes = 8 << 20 // to fill a larger one would disturb a measurement of latency
	allocatedBytes = 4 << 30
)

// openFlags has the ways to sync a write. Only the first one needs a second system call.
var openFlags = map[string]int{"fdatasync": 0, "O_DSYNC": syscall.O_DSYNC, "O_DIRECT": syscall.O_DSYNC | syscall.O_DIRECT}

// syncedFile is a file in which every write is durable when it returns. Several threads may write at once.
type syncedFile struct {
	path      string
	fd, flags int
	ringBytes int64 // 0 if the file is no ring
	end       atomic.Int64
}

// openSynced creates a file. With the layout "appended" it grows with each write. "allocated" reserves its
// blocks with fallocate. "overwritten" writes and syncs them first, and uses them as a ring, so that a sync
// changes no metadata.
func openSynced(folder, sync, layout string, ringBytes int64) (f *syncedFile, err error) {
	flags, known := openFlags[sync]
	if !known {
		return nil, fmt.Errorf("unknown way to sync: %s", sync)
	}
	f = &syncedFile{path: fmt.Sprintf("%s/synced-%d", folder, os.Getpid()), flags: flags}
	if f.fd, err = syscall.Open(f.path, syscall.O_CREAT|syscall.O_WRONLY|flags, 0o600); err != nil {
		return nil, fmt.Errorf("open %s for %s: %w", f.path, sync, err)
	}
	switch layout {
	case "appended":
	case "allocated":
		err = syscall.Fallocate(f.fd, 0, 0, allocatedBytes)
	case "overwritten":
		f.ringBytes = ringBytes
		for filler := randomBytes(8 * largeBytes); f.end.Load() < ringBytes && err == nil; {
			err = f.write(filler)
		}
	default:
		err = fmt.Errorf("unknown layout: %s", layout)
	}
	return f, errors.Join(err, syscall.Fsync(f.fd))
}

// write takes whole blocks in memory from alignedBytes.
func (f *syncedFile) write(b []byte) error {
	position := f.end.Add(int64(len(b))) - int64(len(b))
	if f.ringBytes > 0 {
		position = min(position%f.ringBytes, f.ringBytes-int64(len(b)))
	}
	if n, err := syscall.Pwrite(f.fd, b, position); err != nil {
		return fmt.Errorf("write: %w", err)
	} else if n != len(b) {
		return fmt.Errorf("wrote only %d of %d bytes: the disk may be full", n, len(b))
	}
	if f.flags == 0 {
		return syscall.Fdatasync(f.fd)
	}
	return nil
}

func (f *syncedFile) remove() {
	syscall.Close(f.fd)
	os.Remove(f.path)
}

// alignedBytes returns memory that begins at a page. Pages that nobody touches cost nothing.
func alignedBytes(n int) []byte {
	b, err := syscall.Mmap(-1, 0, n, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		panic(err)
	}
	return b
}

// randomBytes returns aligned bytes that no disk can compress.
func randomBytes(n int) []byte {
	b := alignedBytes(n)
	rand.New(rand.NewSource(1)).Read(b)
	return b
}

// runDisk writes and syncs pieces of 1 MiB, with one thread for each write in flight.
func runDisk(o options) (r report, err error) {
	file, err := openSynced(o.folder, o.sync, o.layout, largeRingBytes)
	if err != nil {
		return r, err
	}
	defer file.remove()
	piece, before, start := randomBytes(largeBytes), file.end.Load(), time.Now()
	ended := make(chan error)
	for range o.inFlight {
		go func() {
			var err error
			for err == nil && time.Since(start) < o.duration() {
				err = file.write(piece)
			}
			ended <- err
		}()
	}
	for range o.inFlight {
		err = errors.Join(err, <-ended)
	}
	r.Bytes, r.Seconds = file.end.Load()-before, time.Since(start).Seconds()
	r.rates()
	return r, err
}

// runSyncs measures small synced writes that are due at a fixed rate, each from the time at which it was due.
// All writes that became due during a sync share the next one, as they do in a broker.
func runSyncs(o options) (r report, err error) {
	file, err := openSynced(o.folder, o.sync, o.layout, smallRingBytes)
	if err != nil {
		return r, err
	}
	defer file.remove()
	block, interval := randomBytes(blockBytes), time.Duration(float64(time.Second)/o.rate)
	var latencies []time.Duration
	start := time.Now()
	nextDue := func() time.Time { return start.Add(time.Duration(len(latencies)) * interval) }
	for time.Since(start) < leadIn+o.duration() {
		// time.Sleep can wake up to a millisecond late, so this calls nanosleep.
		pause := syscall.NsecToTimespec(max(0, time.Until(nextDue()).Nanoseconds()))
		if err := syscall.Nanosleep(&pause, nil); err != nil && err != syscall.EINTR {
			return r, err
		}
		began := time.Now()
		if err := file.write(block); err != nil {
			return r, err
		}
		for !nextDue().After(began) {
			latencies = append(latencies, time.Since(nextDue()))
		}
	}
	r.latencies(latencies[leadIn/interval:])
	return r, nil
}

// evict removes the files of a topic from the page cache. Unlike drop_caches, it needs no root, and leaves the
// programs in memory.
func evict(folder, topic string) error {
	const dontNeed = 4 // POSIX_FADV_DONTNEED
	evicted := 0
	err := filepath.WalkDir(folder, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.Contains(path[len(folder):], "/"+topic+"-") {
			return nil // a broker may delete other files meanwhile
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := file.Sync(); err != nil { // dirty pages would stay
			return err
		}
		if _, _, errno := syscall.Syscall6(syscall.SYS_FADVISE64, file.Fd(), 0, 0, dontNeed, 0, 0); errno != 0 {
			return errno
		}
		evicted++
		return nil
	})
	if err == nil && evicted == 0 {
		return fmt.Errorf("%s has no file of topic %s", folder, topic)
	}
	return err
}
