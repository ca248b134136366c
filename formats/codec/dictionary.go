package codec

import (
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/stream/spi"
)

// Names of shops, products or countries come again and again, but seldom within one batch. So both ends of a
// channel keep a dictionary of each string field that repeats itself. A text travels once, rows have its number,
// and all state that keeps it at the receiver shares one copy. In a batch with dictionaries each string field has
//
//	| 0 |                                                 no dictionary: it travels as in any batch by columns
//	| 1 + texts that were in it (uvarint) | new texts (uvarint) | each: length (uvarint), text | numbers |
//
// Number 0 is the empty string, and texts count from 1. A field that has none in a batch by columns begins anew.

// Limits of the dictionary of one field, which a reader holds its sender to.
const (
	mostTexts     = 1<<14 - 1
	mostTextBytes = 2 << 20
	textOverhead  = 32 // bytes that each text counts beside its own
)

// A Channel encodes or decodes the batches of one channel, all of them and in their order. After an error it is of
// no further use. It is not safe for concurrent use.
type Channel struct {
	row  spi.Codec
	sent []sentTexts // by string field
	read []readTexts
}

// NewChannel returns either end of one. The dictionaries that it sends take so many bytes at each end, at most.
func NewChannel(row spi.Codec, bytes int) *Channel {
	c := &Channel{row: row}
	if typ, ok := row.(*Type); ok && typ.columns != nil {
		fields := len(typ.columns.strings)
		c.sent, c.read = make([]sentTexts, fields), make([]readTexts, fields)
		for i := range c.sent {
			c.sent[i].room = min(mostTextBytes, bytes/fields)
		}
	}
	return c
}

// Append is AppendColumns for a reader that knows dictionaries.
func (c *Channel) Append(dst []byte, b spi.Batch) ([]byte, error) {
	return appendColumns(dst, b, c.row, c.sent)
}

// Decode is DecodeBatch that reads batches with dictionaries, too.
func (c *Channel) Decode(src []byte, b spi.Batch, a *spi.Arena) error {
	return decodeBatch(src, b, c.row, c.read, a)
}

// readTexts is the dictionary of a field at the receiver.
type readTexts struct {
	texts []string // by number; nil: there is none
	bytes int
}

var errDictionary = errors.New("codec: the batch does not fit the texts that came before it")

// set sets a column if it has a dictionary, and returns what follows in src.
func (d *readTexts) set(src []byte, column strided) (rest []byte, done bool, err error) {
	had, n := binary.Uvarint(src)
	if n <= 0 {
		return nil, false, errShortBatch
	}
	if src = src[n:]; had == 0 {
		*d = readTexts{}
		return src, false, nil
	}
	if d.texts == nil {
		d.texts = []string{""}
	}
	if had != uint64(len(d.texts)) {
		return nil, false, errDictionary
	}
	if src, err = d.add(src); err != nil {
		return nil, false, err
	}
	c, rest, ok := readNumbers(src, column.rows)
	if !ok {
		return nil, false, errColumn
	}
	list := borrowNumbers(column.rows)
	defer numberLists.Put(list)
	if setNumbers[int64](c, stridedOf(*list)); !setTexts(column, *list, d.texts) {
		return nil, false, errDictionary
	}
	return rest, true, nil
}

// add takes the new texts from src.
func (d *readTexts) add(src []byte) (rest []byte, err error) {
	count, n := binary.Uvarint(src)
	if n <= 0 {
		return nil, errShortBatch
	}
	for src = src[n:]; count > 0; count-- {
		size, n := binary.Uvarint(src)
		if n <= 0 || size > uint64(len(src)-n) {
			return nil, errShortBatch
		}
		if d.bytes += int(size) + textOverhead; d.bytes > mostTextBytes || len(d.texts) > mostTexts {
			return nil, errors.New("codec: the batch brings more texts than a dictionary may have")
		}
		d.texts, src = append(d.texts, string(src[n:][:size])), src[n:][size:]
	}
	return src, nil
}

// warmNumbers brings the headers of texts into the processor's cache, many at once.
//
//go:noinline
func warmNumbers(numbers []int64, texts []string) (sum int) {
	for _, n := range numbers {
		if uint64(n) < uint64(len(texts)) {
			sum += len(texts[n])
		}
	}
	return sum
}

// setTexts reports false if a number is not that of a text.
//
//go:noinline
func setTexts(column strided, numbers []int64, texts []string) bool {
	warmNumbers(numbers, texts)
	for i, n := range numbers {
		if uint64(n) >= uint64(len(texts)) {
			return false
		}
		*(*string)(column.at(i)) = texts[n]
	}
	return true
}
