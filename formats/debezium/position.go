package debezium

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/formats/jsoncodec"
)

// A Position is the place of an event in the history of its table. It orders the events of different partitions.
// It has five big-endian numbers of 8 bytes, each of which is 0 if it is unknown.
type Position [5 * 8]byte

// The numbers of a Position.
const (
	tablePart  = iota // a hash of the table's name
	splitPart         // a hash of the partition or the file
	timePart          // of the change, in milliseconds since 1970
	filePart          // the number of MySQL's binlog file
	offsetPart        // in that file, or PostgreSQL's LSN, or Oracle's SCN
)

func (p *Position) get(part int) int64    { return int64(binary.BigEndian.Uint64(p[8*part:])) }
func (p *Position) set(part int, n int64) { binary.BigEndian.PutUint64(p[8*part:], uint64(n)) }

// PositionOf returns the position of an event with a source, which may be nil. It was read from a split, in a record
// with a time in microseconds.
func PositionOf(source []byte, split string, recordTime int64) (p Position) {
	p.set(splitPart, int64(xxhash.Sum64String(split)))
	p.set(timePart, recordTime/1000)
	number := func(part int, value []byte) {
		if n, err := strconv.ParseInt(string(bytes.Trim(value, `"`)), 10, 64); err == nil {
			p.set(part, n)
		}
	}
	_ = jsoncodec.EachMember(source, func(name string, value []byte) { // any other value has no members
		switch name {
		case "name", "db", "schema", "table":
			p.set(tablePart, p.get(tablePart)+int64(xxhash.Sum64(value)*(xxhash.Sum64String(name)|1)))
		case "ts_ms":
			number(timePart, value)
		case "file":
			number(filePart, value[bytes.LastIndexByte(value, '.')+1:])
		case "pos", "lsn", "scn":
			number(offsetPart, value)
		}
	})
	return p
}

// Table identifies the table of the event. It is 0 if the event names none.
func (p *Position) Table() int64 { return p.get(tablePart) }

// sameLogWithin is how close two events must be for their log positions to count. A failover may start another log.
const sameLogWithin = time.Hour

// Precedes reports whether an event has happened before one that has arrived earlier.
func (p *Position) Precedes(arrived *Position) bool {
	return p.get(splitPart) != arrived.get(splitPart) && p.before(arrived)
}

// before is Precedes without regard to the splits.
func (p *Position) before(arrived *Position) bool {
	compare := func(part int) int { return cmp.Compare(p.get(part), arrived.get(part)) }
	apart := time.Duration(p.get(timePart)-arrived.get(timePart)) * time.Millisecond
	if p.get(offsetPart) == 0 || arrived.get(offsetPart) == 0 || apart.Abs() > sameLogWithin {
		return apart < 0
	}
	return cmp.Or(compare(filePart), compare(offsetPart), compare(timePart)) < 0
}
