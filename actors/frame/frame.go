package frame

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Limits of a frame, in bytes.
const (
	// MaxFrame is the most a frame measures, header and checksum included.
	MaxFrame = 256 << 10
	// MaxRow is the size of the largest row.
	MaxRow = 16 << 20

	// Overhead is what a frame measures beside its payload.
	Overhead = headerBytes + crcBytes

	headerBytes = 38
	crcBytes    = 4
	maxChunk    = MaxFrame - Overhead
)

// Type says what a frame carries. Those of items are the kinds of package channel.
type Type uint8

// Credit travels against the items of its channel.
const Credit Type = 16

const flagMore = 1 // the item goes on in the next frame of the channel

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Frame is one frame of a connection. Payload is valid until the next call of
// the Reader it came from.
type Frame struct {
	Type    Type
	More    bool // continued by the next frame of the channel
	Channel dataflow.ChannelID
	Attempt dataflow.Attempt
	Seq     uint64 // of the item; of credit: what its sender Reads
	Part    uint32 // 0, 1, ... within the item
	Payload []byte
}

// A CorruptError reports a frame that cannot have been sent. The connection is of
// no further use, and the attempt fails.
type CorruptError struct{ Reason string }

func (e *CorruptError) Error() string { return "frame: " + e.Reason }

func corrupt(format string, args ...any) error { return &CorruptError{fmt.Sprintf(format, args...)} }

// A Codec encodes the rows of one edge.
type Codec interface {
	// Append appends all rows of b with times, hashes and watermark.
	Append(dst []byte, b spi.Batch) ([]byte, error)
	// Decode returns the rows, in free if that is not nil: an empty batch of an earlier call.
	// src may be reused afterwards.
	Decode(src []byte, free spi.Batch) (spi.Batch, error)
}

// A ColumnCodec has cheaper encodings, which its Decode reads too. A worker of an older version does
// not: they are for channels whose credit names them. It is for one end of one channel.
type ColumnCodec interface {
	Codec
	// For returns the codec that appends best for a receiver that reads these.
	For(Encodings) Codec
}

// Encodings are bits in the seq of credit. Senders pass over those that they do not know.
type Encodings uint64

// The encodings of batches beside that by rows.
const (
	Columns      Encodings = 1 << iota
	Dictionaries           // by columns, where texts of earlier batches are not sent again
)

// Reads returns what the receiver reads whose credit f is.
func (f Frame) Reads() Encodings {
	if f.Type != Credit {
		return 0
	}
	return Encodings(f.Seq)
}

// appendFrame appends one frame.
func appendFrame(dst []byte, f Frame) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, headerBytes)...)
	dst = append(dst, f.Payload...)
	dst = append(dst, make([]byte, crcBytes)...)
	f.writeEnvelope(dst[start:])
	return dst
}

// writeEnvelope writes the header and the checksum of a frame around its payload, which is there.
func (f Frame) writeEnvelope(b []byte) {
	binary.LittleEndian.PutUint32(b, uint32(len(b)))
	b[4], b[5] = byte(f.Type), 0
	if f.More {
		b[5] = flagMore
	}
	binary.LittleEndian.PutUint32(b[6:], uint32(f.Channel.Edge))
	binary.LittleEndian.PutUint32(b[10:], uint32(f.Channel.From))
	binary.LittleEndian.PutUint32(b[14:], uint32(f.Channel.To))
	binary.LittleEndian.PutUint64(b[18:], uint64(f.Attempt))
	binary.LittleEndian.PutUint64(b[26:], f.Seq)
	binary.LittleEndian.PutUint32(b[34:], f.Part)
	end := len(b) - crcBytes
	binary.LittleEndian.PutUint32(b[end:], crc32.Checksum(b[:end], castagnoli))
}

// Parse takes the first frame of b apart and returns the bytes it measures; 0 if b
// does not hold all of it yet. The payload aliases b.
func Parse(b []byte) (f Frame, n int, err error) {
	if len(b) < 4 {
		return Frame{}, 0, nil
	}
	size := int(binary.LittleEndian.Uint32(b))
	if size < headerBytes+crcBytes || size > MaxFrame {
		return Frame{}, 0, corrupt("a frame claims %d bytes, want %d to %d", size, headerBytes+crcBytes, MaxFrame)
	}
	if len(b) < size {
		return Frame{}, 0, nil
	}
	body := b[:size-crcBytes]
	got, want := crc32.Checksum(body, castagnoli), binary.LittleEndian.Uint32(b[size-crcBytes:])
	if got != want {
		return Frame{}, 0, corrupt("checksum %08x, want %08x", got, want)
	}
	if body[5]&^flagMore != 0 {
		return Frame{}, 0, corrupt("unknown flags %08b", body[5])
	}
	f = Frame{
		Type: Type(body[4]), More: body[5]&flagMore != 0,
		Channel: channelOf(body),
		Attempt: dataflow.Attempt(binary.LittleEndian.Uint64(body[18:])),
		Seq:     binary.LittleEndian.Uint64(body[26:]),
		Part:    binary.LittleEndian.Uint32(body[34:]),
		Payload: body[headerBytes:],
	}
	if f.Channel.Edge < 0 || f.Channel.From < 0 || f.Channel.To < 0 {
		return Frame{}, 0, corrupt("channel %s", f.Channel)
	}
	return f, size, nil
}

func channelOf(header []byte) dataflow.ChannelID {
	return dataflow.ChannelID{
		Edge: int(int32(binary.LittleEndian.Uint32(header[6:]))),
		From: int(int32(binary.LittleEndian.Uint32(header[10:]))),
		To:   int(int32(binary.LittleEndian.Uint32(header[14:]))),
	}
}

// Claimed returns the type and the channel that the first frame of b claims. Nothing is
// checked: it is for telling of a frame that was refused.
func Claimed(b []byte) (f Frame, ok bool) {
	if len(b) < headerBytes {
		return Frame{}, false
	}
	return Frame{Type: Type(b[4]), Channel: channelOf(b)}, true
}

// AppendItem appends an item as one frame, or as many as it takes.
func AppendItem(dst []byte, ch dataflow.ChannelID, it channel.Item, c Codec) ([]byte, error) {
	start := len(dst)
	p := append(dst, make([]byte, headerBytes)...)
	switch it.Kind {
	case channel.Rows:
		p = binary.AppendUvarint(p, uint64(it.Bytes))
		var err error
		if p, err = c.Append(p, it.Batch); err != nil {
			return dst, fmt.Errorf("frame: channel %s: %w", ch, err)
		}
	case channel.Watermark:
		p = binary.LittleEndian.AppendUint64(p, uint64(it.Time))
	case channel.Idle:
		p = binary.LittleEndian.AppendUint64(p, uint64(it.Source))
		p = binary.LittleEndian.AppendUint64(p, uint64(it.Time))
	case channel.Awake:
		p = binary.LittleEndian.AppendUint64(p, uint64(it.Source))
	case channel.Barrier:
		p = binary.LittleEndian.AppendUint64(p, uint64(it.Epoch))
		p = binary.LittleEndian.AppendUint64(p, uint64(it.Complete))
		flags := byte(it.Flush) << 1
		if it.Moves {
			flags |= 1
		}
		if it.Clock.Micros != 0 {
			p = binary.LittleEndian.AppendUint64(p, uint64(it.Clock.Micros))
		}
		if it.Clock.Final {
			flags |= finalClock
		}
		if flags != 0 {
			p = append(p, flags)
		}
		if it.Behind != 0 {
			p = binary.LittleEndian.AppendUint32(p, it.Behind)
		}
	case channel.End:
	default:
		panic(fmt.Sprintf("frame: item of %s", it.Kind))
	}
	return splitIntoFrames(p, start, Frame{Type: Type(it.Kind), Channel: ch, Attempt: it.Attempt, Seq: it.Seq}), nil
}

// finalClock is the flag of a barrier for dataflow.Clock.Final.
const finalClock = 8

// splitIntoFrames makes frames of dst[start:], which is room for a header and then the payload of them all.
func splitIntoFrames(dst []byte, start int, f Frame) []byte {
	size := len(dst) - start - headerBytes
	last := max(0, size-1) / maxChunk
	dst = append(dst, make([]byte, last*Overhead+crcBytes)...)
	all := dst[start:]
	for part := last; part >= 0; part-- { // from the end, where the room is
		from, n := headerBytes+part*maxChunk, min(maxChunk, size-part*maxChunk)
		b := all[part*MaxFrame:][:n+Overhead]
		if part > 0 {
			copy(b[headerBytes:], all[from:from+n])
		}
		f.Part, f.More = uint32(part), part < last
		f.writeEnvelope(b)
	}
	return dst
}

// AppendCredit appends credit for the sender of ch.
func AppendCredit(dst []byte, ch dataflow.ChannelID, a dataflow.Attempt, c channel.Credit) []byte {
	return appendCredit(dst, Frame{Channel: ch, Attempt: a}, c)
}

// AppendCredit appends credit for the sender of ch, and tells it what a reads.
func (a *Assembler) AppendCredit(dst []byte, ch dataflow.ChannelID, attempt dataflow.Attempt, c channel.Credit) []byte {
	f := Frame{Channel: ch, Attempt: attempt}
	if _, ok := a.codec.(ColumnCodec); ok {
		f.Seq = uint64(Columns | Dictionaries)
	}
	return appendCredit(dst, f, c)
}

func appendCredit(dst []byte, f Frame, c channel.Credit) []byte {
	p := make([]byte, 24, 32)
	binary.LittleEndian.PutUint64(p[:], uint64(c.Rows))
	binary.LittleEndian.PutUint64(p[8:], uint64(c.Bytes))
	binary.LittleEndian.PutUint64(p[16:], uint64(c.Timer))
	if c.Timed {
		p = binary.LittleEndian.AppendUint64(p, uint64(c.Time))
	}
	f.Type, f.Payload = Credit, p
	return appendFrame(dst, f)
}

// ParseCredit reads a frame of type Credit.
func ParseCredit(f Frame) (channel.Credit, error) {
	if f.Type != Credit || f.More || len(f.Payload) != 24 && len(f.Payload) != 32 {
		return channel.Credit{}, corrupt("credit of type %d with %d bytes", f.Type, len(f.Payload))
	}
	c := channel.Credit{
		Rows:  int64(binary.LittleEndian.Uint64(f.Payload)),
		Bytes: int64(binary.LittleEndian.Uint64(f.Payload[8:])),
		Timer: int64(binary.LittleEndian.Uint64(f.Payload[16:])),
	}
	if len(f.Payload) == 32 {
		c.Time, c.Timed = int64(binary.LittleEndian.Uint64(f.Payload[24:])), true
	}
	if c.Rows < 0 || c.Bytes < 0 {
		return channel.Credit{}, corrupt("credit of %d rows and %d bytes", c.Rows, c.Bytes)
	}
	return c, nil
}

// An Assembler makes items of the frames of one channel. It checks that parts
// follow each other; that items do is the business of channel.Receiver.
type Assembler struct {
	max     int
	codec   Codec
	pending []byte
	kind    Type
	attempt dataflow.Attempt
	seq     uint64
	part    uint32 // expected next; 0: a new item
	free    []spi.Batch
}

// maxFree bounds the batches that wait to be filled again: as many as one credit brings.
const maxFree = 64

// Reuse takes back batches that were consumed and reset.
func (a *Assembler) Reuse(free []spi.Batch) {
	a.free = append(a.free, free[:min(len(free), maxFree-len(a.free))]...)
}

// NewAssembler returns the assembler of a channel whose items measure at most
// maxItem bytes (0: MaxRow and as much again for the rest of its batch).
func NewAssembler(c Codec, maxItem int) *Assembler {
	if maxItem == 0 {
		maxItem = 2 * MaxRow
	}
	return &Assembler{max: maxItem, codec: c}
}

// Add takes the next frame; ok tells that it completed an item. Rows are decoded
// here: call it on the receiver's turn.
func (a *Assembler) Add(f Frame) (it channel.Item, ok bool, err error) {
	if f.Part != a.part || a.part > 0 && (f.Seq != a.seq || f.Type != a.kind || f.Attempt != a.attempt) {
		return channel.Item{}, false, corrupt("channel %s: part %d of item %d came where part %d was due", f.Channel, f.Part, f.Seq, a.part)
	}
	payload := f.Payload
	if f.More || a.part > 0 {
		if len(a.pending)+len(f.Payload) > a.max {
			return channel.Item{}, false, corrupt("channel %s: item %d is larger than %d bytes: a row may have half of that", f.Channel, f.Seq, a.max)
		}
		a.pending = append(a.pending, f.Payload...)
		payload = a.pending
	}
	if f.More {
		if len(f.Payload) == 0 {
			return channel.Item{}, false, corrupt("channel %s: an empty part of item %d", f.Channel, f.Seq)
		}
		a.kind, a.attempt, a.seq, a.part = f.Type, f.Attempt, f.Seq, f.Part+1
		return channel.Item{}, false, nil
	}
	it, err = a.decodeItem(f, payload)
	if cap(a.pending) > 4*MaxFrame {
		a.pending = nil // one large row does not hold its memory for ever
	}
	a.pending, a.part = a.pending[:0], 0
	return it, err == nil, err
}

func (a *Assembler) decodeItem(f Frame, p []byte) (channel.Item, error) {
	it := channel.Item{Kind: channel.Kind(f.Type), Seq: f.Seq, Attempt: f.Attempt}
	want := 0
	switch it.Kind {
	case channel.Rows:
		n, k := binary.Uvarint(p)
		if k <= 0 || int64(n) < 0 {
			return it, corrupt("channel %s: item %d does not say what it spent", f.Channel, f.Seq)
		}
		it.Bytes = int64(n)
		var free spi.Batch
		last := len(a.free) - 1
		if last >= 0 {
			free, a.free = a.free[last], a.free[:last]
		}
		var err error
		if it.Batch, err = a.codec.Decode(p[k:], free); err != nil {
			return it, fmt.Errorf("frame: channel %s: item %d: %w", f.Channel, f.Seq, err)
		}
		return it, nil
	case channel.Watermark, channel.Awake:
		want = 8
	case channel.Idle:
		want = 16
	case channel.Barrier:
		want = 16
		at := len(p) - 4
		if at >= want && at%8 <= 1 && binary.LittleEndian.Uint32(p[at:]) != 0 {
			it.Behind, p = binary.LittleEndian.Uint32(p[at:]), p[:at]
		}
		if len(p) >= 24 && binary.LittleEndian.Uint64(p[16:]) != 0 {
			it.Clock.Micros, want = int64(binary.LittleEndian.Uint64(p[16:])), 24
		}
		if len(p) == want+1 && p[want] != 0 && spi.Flush(p[want]&^finalClock>>1) <= spi.FlushQueues {
			flags := p[want]
			it.Moves, it.Flush, it.Clock.Final = flags&1 != 0, spi.Flush(flags&^finalClock>>1), flags&finalClock != 0
			want++
		}
	case channel.End:
	default:
		return it, corrupt("channel %s: a frame of unknown type %d", f.Channel, f.Type)
	}
	if len(p) != want {
		return it, corrupt("channel %s: %s of %d bytes, want %d", f.Channel, it.Kind, len(p), want)
	}
	switch it.Kind {
	case channel.Watermark:
		it.Time = int64(binary.LittleEndian.Uint64(p))
	case channel.Idle:
		it.Source = int(binary.LittleEndian.Uint64(p))
		it.Time = int64(binary.LittleEndian.Uint64(p[8:]))
	case channel.Awake:
		it.Source = int(binary.LittleEndian.Uint64(p))
	case channel.Barrier:
		it.Epoch = dataflow.Epoch(binary.LittleEndian.Uint64(p))
		it.Complete = dataflow.Epoch(binary.LittleEndian.Uint64(p[8:]))
	}
	return it, nil
}
