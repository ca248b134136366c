package partition

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Batch is one record batch as producers send it, files hold it and consumers get
// it (magic 2). The checksum covers what follows it, so the broker may set the
// offset and the leader epoch in front.
//
//	0 base offset   8 length         12 leader epoch   16 magic   17 checksum
//	21 attributes   23 last delta    27 first time     35 max time
//	43 producer id  51 its epoch     53 first sequence 57 records 61 ...
type Batch []byte

const (
	headerSize = 61
	lengthEnd  = 12 // the length counts from here

	attrCompression   = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (b Batch) i64(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
func (b Batch) i32(at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
func (b Batch) i16(at int) int16 { return int16(binary.BigEndian.Uint16(b[at:])) }

// Offset is that of the first record.
func (b Batch) Offset() int64 { return b.i64(0) }

// Next is the offset behind the last record.
func (b Batch) Next() int64 { return b.Offset() + int64(b.i32(23)) + 1 }

// ProducerID is negative for a batch that no idempotent producer sent.
func (b Batch) ProducerID() int64 { return b.i64(43) }

// ProducerEpoch is the epoch of that producer.
func (b Batch) ProducerEpoch() int16 { return b.i16(51) }

// Transactional reports whether the batch belongs to a transaction.
func (b Batch) Transactional() bool { return b.attrs()&attrTransactional != 0 }

func (b Batch) size() int        { return lengthEnd + int(b.i32(8)) }
func (b Batch) attrs() int16     { return b.i16(21) }
func (b Batch) control() bool    { return b.attrs()&attrControl != 0 }
func (b Batch) maxTime() int64   { return b.i64(35) }
func (b Batch) firstSeq() int32  { return b.i32(53) }
func (b Batch) records() int32   { return b.i32(57) }
func (b Batch) checksum() uint32 { return crc32.Checksum(b[21:], castagnoli) }

// Times returns the time of the first record and the latest of all, in milliseconds.
func (b Batch) Times() (first, latest int64) { return b.i64(27), b.maxTime() }

// Sendable reports whether a producer may send b: a valid batch at offset 0 that is no
// marker.
func (b Batch) Sendable() bool {
	return b.Valid() && !b.control() && b.Offset() == 0 && b.records() > 0 && b.i32(23) == b.records()-1 && b.attrs()&attrCompression <= 4
}

// Valid reports whether b is exactly one whole batch with the right checksum.
func (b Batch) Valid() bool {
	return len(b) >= headerSize && b.size() == len(b) && b[16] == 2 && b.i32(23) >= 0 && uint32(b.i32(17)) == b.checksum()
}

// place sets what the log decides about a batch.
func (b Batch) place(offset int64) {
	binary.BigEndian.PutUint64(b, uint64(offset))
	binary.BigEndian.PutUint32(b[12:], 0) // the only leader epoch there is
}

// stamp makes the time of writing the time of all records.
func (b Batch) stamp(now int64) {
	binary.BigEndian.PutUint16(b[21:], uint16(b.attrs()|attrLogAppendTime))
	binary.BigEndian.PutUint64(b[35:], uint64(now))
	binary.BigEndian.PutUint32(b[17:], b.checksum())
}

// marker is the control batch that ends a transaction.
func marker(pid int64, epoch int16, commit bool, now int64) Batch {
	key := kmsg.ControlRecordKey{Type: kmsg.ControlRecordKeyTypeAbort}
	if commit {
		key.Type = kmsg.ControlRecordKeyTypeCommit
	}
	rec := kmsg.Record{Key: key.AppendTo(nil), Value: (&kmsg.EndTxnMarker{}).AppendTo(nil)}
	rec.Length = int32(len(rec.AppendTo(nil)) - 1) // the length itself takes one byte
	head := kmsg.RecordBatch{
		Magic: 2, Attributes: attrControl | attrTransactional, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: pid, ProducerEpoch: epoch, FirstSequence: -1, NumRecords: 1, Records: rec.AppendTo(nil),
	}
	b := Batch(head.AppendTo(nil))
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-lengthEnd))
	binary.BigEndian.PutUint32(b[17:], b.checksum())
	return b
}

// commits reports whether a control batch commits: what else it may say aborts.
func (b Batch) commits() bool {
	var rec kmsg.Record
	if rec.ReadFrom(b[headerSize:]) != nil || len(rec.Key) < 4 {
		return false
	}
	return binary.BigEndian.Uint16(rec.Key[2:]) == uint16(kmsg.ControlRecordKeyTypeCommit)
}
