package main

// The bare server for reads shows what the machine allows. It fills a file with batches of one size, so it
// finds an offset without an index. It sends them in one of two ways. A broker that checks what it serves must
// read them, compute their checksums and write them. One that does not can call sendfile, as Apache Kafka does.

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"syscall"
)

type bareReader struct {
	options
	file                *os.File
	batches, batchBytes int
}

func runBareReads(o options) (r report, err error) {
	batch := newBatch(o.records, o.valueBytes, 1)
	b := &bareReader{options: o, batches: o.bytesMax / len(batch), batchBytes: len(batch)}
	b.file = must(os.Create(filepath.Join(o.folder, o.topic+"-0")))
	for i := range b.batches {
		binary.BigEndian.PutUint64(batch, uint64(i*o.records))
		must(b.file.Write(batch))
	}
	for listener := listen(o.broker); ; {
		go b.serve(&socket{fd: accept(listener)})
	}
}

// serve answers listOffsetsFrame and fetchFrame.
func (b *bareReader) serve(s *socket) {
	defer s.close()
	buffer := make([]byte, 0, 2*fetchBytesMax)
	listBytes := len(listOffsetsFrame(b.topic, 0, 0)) - 8
	for {
		request, err := s.receive()
		if err != nil {
			return
		}
		if len(request) == listBytes {
			offset := int64(0)
			if int64(binary.BigEndian.Uint64(request[len(request)-8:])) == timestampLatest {
				offset = int64(b.batches * b.records)
			}
			f := newResponse().int32(0).int32(1).string(b.topic).int32(1).int32(0).int16(errorNone)
			check(s.send(f.int64(-1).int64(offset).done()))
		} else {
			b.fetch(s, int(binary.BigEndian.Uint64(request[len(request)-fetchOffsetFromEnd:])), buffer)
		}
	}
}

func (b *bareReader) fetch(s *socket, offset int, buffer []byte) {
	first := offset / b.records
	position := int64(first * b.batchBytes)
	length := min(b.batches-first, fetchBytesMax/b.batchBytes) * b.batchBytes
	f := (&frame{buffer[:4]}).int32(0).int32(0).int16(errorNone).int32(0).int32(1).string(b.topic).int32(1)
	head := f.int32(0).int16(errorNone).int64(0).int64(0).int64(0).int32(0).int32(-1).int32(length).b
	response := (&frame{buffer[:len(head)+length]}).done()
	if b.sendfile {
		check(s.send(head))
		for length > 0 {
			length -= must(syscall.Sendfile(s.fd, int(b.file.Fd()), &position, length))
		}
		return
	}
	must(b.file.ReadAt(response[len(head):], position))
	crc32.Checksum(response[len(head):], castagnoli)
	check(s.send(response))
}
