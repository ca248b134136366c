package debezium

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// An Order is the place of a change among those of its key. They may be in several partitions, as when a topic has
// gained some, and a job reads partitions in any order.
//
// Within a partition, the later offset is newer. Across partitions, the Position decides if both changes have one, and
// otherwise the time of the record. Of two equal ones, the later arrival is newer.
//
// Stored: a hash of the split and the record's time in milliseconds, as big-endian numbers of 8 bytes, and then the
// Position if there is one. The empty Order is unknown.
type Order string

// Superseded is the Order of a change that is known to be older than one that has arrived before it.
const Superseded Order = "superseded"

// Where the parts of an Order begin.
const orderTime, orderPosition = 8, 16

// OrderOf is like PositionOf. source is nil for a record that is not an event of Debezium.
func OrderOf(source []byte, split string, recordTime int64) Order {
	if recordTime <= 0 {
		return ""
	}
	o := make([]byte, 0, orderPosition+len(Position{}))
	o = binary.BigEndian.AppendUint64(o, xxhash.Sum64String(split))
	o = binary.BigEndian.AppendUint64(o, uint64(recordTime/1000))
	if bytes.HasPrefix(source, []byte("{")) {
		p := PositionOf(source, split, recordTime)
		o = append(o, p[:]...)
	}
	return Order(o)
}

// Advance reports whether a change that arrives is the newest of its key, whose earlier ones have advanced o. That is
// so for any change of unknown order.
//
// o never goes back, even if the times within a partition do. The result is thus the same in every order of reading.
func (o *Order) Advance(next Order) bool {
	switch {
	case next == "":
		return true
	case next == Superseded:
		return false
	case *o != "" && next.before(*o):
		return next[:orderTime] == (*o)[:orderTime]
	}
	*o = Order(strings.Clone(string(next))) // it may share memory with a whole batch
	return true
}

func (o Order) before(other Order) bool {
	if len(o) > orderPosition && len(other) > orderPosition {
		p, q := Position([]byte(o[orderPosition:])), Position([]byte(other[orderPosition:]))
		if p.Table() == q.Table() {
			return p.before(&q)
		}
	}
	return o[orderTime:orderPosition] < other[orderTime:orderPosition]
}
