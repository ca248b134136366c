package partition

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// decompressor is shared because it pools its decoders.
var decompressor = kgo.DefaultDecompressor()

// each calls visit with the offset, the fields and the bytes of every record.
func (b Batch) each(visit func(offset int64, rec *kmsg.Record, raw []byte)) error {
	records, err := decompressor.Decompress(b[headerSize:], kgo.CompressionCodecType(b.attrs()&attrCompression))
	for err == nil && len(records) > 0 {
		length, n := binary.Varint(records)
		if n <= 0 || length < 0 || length > int64(len(records)-n) {
			return kerr.CorruptMessage
		}
		var rec kmsg.Record
		raw := records[:int64(n)+length]
		if err = rec.ReadFrom(raw); err == nil {
			visit(b.Offset()+int64(rec.OffsetDelta), &rec, raw)
		}
		records = records[len(raw):]
	}
	if err != nil {
		return fmt.Errorf("%w: %w", kerr.CorruptMessage, err)
	}
	return nil
}

// CheckKeys refuses a batch that a compacted topic cannot take.
func (b Batch) CheckKeys() error {
	keyless := false
	err := b.each(func(_ int64, rec *kmsg.Record, _ []byte) { keyless = keyless || rec.Key == nil })
	if keyless {
		return fmt.Errorf("%w: the topic is compacted, so every record needs a key", kerr.InvalidRecord)
	}
	return err
}

// filter returns a batch with the same offsets and producer that has only some records. A compressed batch that
// changes gets gzip, which every client reads.
func (b Batch) filter(keep func(offset int64, rec *kmsg.Record) bool) (Batch, error) {
	var kept []byte
	count, newest := int32(0), int64(-1)
	err := b.each(func(offset int64, rec *kmsg.Record, raw []byte) {
		if keep(offset, rec) {
			kept, count, newest = append(kept, raw...), count+1, max(newest, b.timeOf(rec))
		}
	})
	if err != nil || count == b.records() {
		return b, err
	}
	attrs := b.attrs() &^ attrCompression
	if count > 0 && attrs != b.attrs() {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, err = w.Write(kept)
		err = errors.Join(err, w.Close())
		kept, attrs = compressed.Bytes(), attrs|int16(kgo.CodecGzip)
	}
	out := slices.Concat(b[:headerSize], kept)
	binary.BigEndian.PutUint32(out[8:], uint32(len(out)-lengthEnd))
	binary.BigEndian.PutUint16(out[21:], uint16(attrs))
	binary.BigEndian.PutUint64(out[35:], uint64(newest))
	binary.BigEndian.PutUint32(out[57:], uint32(count))
	binary.BigEndian.PutUint32(out[17:], out.checksum())
	return out, err
}

func (b Batch) timeOf(rec *kmsg.Record) int64 {
	if b.attrs()&attrLogAppendTime != 0 {
		return b.maxTime()
	}
	return b.i64(27) + rec.TimestampDelta64
}

// after finds the first record from offset start on that is not older than t.
func (b Batch) after(t, start int64) (Stamp, error) {
	found := Stamp{-1, -1}
	err := b.each(func(offset int64, rec *kmsg.Record, _ []byte) {
		if found.Offset < 0 && b.timeOf(rec) >= t && offset >= start {
			found = Stamp{offset, b.timeOf(rec)}
		}
	})
	return found, err
}
