package frame

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file encodes and decodes the frames in which worker processes exchange rows, watermarks, checkpoint barriers
// and flow-control credit. Many channels share one connection, so a large item is split into frames of bounded size,
// between which other channels can send. An Assembler joins them again. All numbers are little-endian:
//
//	offset  0        4      5       6      10     14   18        26    34     38        n-4
//	        | length | type | flags | edge | from | to | attempt | seq | part | payload | crc32c |
//
// Invariants:
//   - A frame with a wrong length, checksum or flag, or a part out of order, is a CorruptError. There is no
//     resynchronization: the attempt fails, and the job restores a checkpoint.
//   - A peer cannot make the receiver buffer without bound. A frame has at most MaxFrame bytes, and an Assembler
//     limits the size of an item.
//   - Nodes of different versions can exchange frames. Newer fields of a barrier or a credit are omitted when they
//     are unused, and a sender uses a newer batch encoding only after the receiver's credit has offered it.
//
// docs/internals/format/frame.md specifies the payloads.

// Limits of a frame, in bytes.
const (
	// MaxFrame is the size of the largest frame, including its header and checksum.
	MaxFrame = 256 << 10
	// MaxRow is the size of the largest row.
	MaxRow = 16 << 20

	// Overhead is the size of a frame without its payload.
	Overhead = headerBytes + crcBytes

	headerBytes = 38
	crcBytes    = 4
	maxChunk    = MaxFrame - Overhead
)

// Type says what a frame carries. For an item, it is the item's channel.Kind.
type Type uint8

// Credit is the type of the frames that a channel's receiver sends to its sender.
const Credit Type = 16

const flagMore = 1 // the item continues in the channel's next frame

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Frame is one frame of a connection. After Parse, Payload aliases the parsed buffer.
type Frame struct {
	Type    Type
	More    bool // continued by the next frame of the channel
	Channel dataflow.ChannelID
	Attempt dataflow.Attempt
	Seq     uint64 // the item's sequence number; in a credit frame, the Encodings that the receiver reads
	Part    uint32 // 0, 1, ... within the item
	Payload []byte
}

// A CorruptError reports a frame that no correct peer would send. The connection is unusable, and the attempt fails.
type CorruptError struct{ Reason string }

func (e *CorruptError) Error() string { return "frame: " + e.Reason }

func corrupt(format string, args ...any) error { return &CorruptError{fmt.Sprintf(format, args...)} }

// A Codec encodes the rows of one edge.
type Codec interface {
	// Append appends all rows of b with times, hashes and watermark.
	Append(dst []byte, b spi.Batch) ([]byte, error)
	// Decode returns the rows in src, which may be reused afterwards. If free is not nil, it is an empty batch from
	// an earlier call, which Decode may fill.
	Decode(src []byte, free spi.Batch) (spi.Batch, error)
}

// A ColumnCodec also has cheaper encodings, which its Decode reads too. Workers of older versions cannot read them,
// so they are used only on channels whose credit offers them. A ColumnCodec serves one end of one channel.
type ColumnCodec interface {
	Codec
	// For returns the best codec for sending to a receiver that reads the given encodings.
	For(Encodings) Codec
}

// Encodings is a set of batch encodings, sent in the Seq of a credit frame. Senders ignore unknown bits.
type Encodings uint64

// The encodings of batches, in addition to the one by rows, which every version reads.
const (
	Columns      Encodings = 1 << iota
	Dictionaries           // columnar, without repeating the strings of earlier batches
)

// Reads returns the encodings that a credit frame offers, and 0 for any other frame.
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

// writeEnvelope fills in the header and the checksum of b, which is a whole frame with its payload already in place.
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

// Parse decodes the first frame of b and returns its size. The size is 0 if b does not hold the whole frame yet. The
// payload aliases b.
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

// Claimed returns the type and the channel in the header of b's first frame, without any validation. It is for error
// messages about a frame that Parse has rejected.
func Claimed(b []byte) (f Frame, ok bool) {
	if len(b) < headerBytes {
		return Frame{}, false
	}
	return Frame{Type: Type(b[4]), Channel: channelOf(b)}, true
}

// AppendItem appends an item as one frame, or as many as it takes.
func AppendItem(dst []byte, ch dataflow.ChannelID, it channel.Item, c Codec) ([]byte, error) {
	start := len(dst)
	// The payload is encoded behind room for one header, so that an item of one frame needs no copy.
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
		// Bit 0 is Moves, bits 1 and 2 are Flush, and bit 3 is finalClock. The clock, the flags and Behind are each
		// omitted if they are zero.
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

// splitIntoFrames turns dst[start:], which is room for one header followed by an item's payload, into frames in
// place.
func splitIntoFrames(dst []byte, start int, f Frame) []byte {
	size := len(dst) - start - headerBytes
	last := max(0, size-1) / maxChunk
	dst = append(dst, make([]byte, last*Overhead+crcBytes)...)
	all := dst[start:]
	// Chunks move towards the end to make room for headers, so the last one must move first.
	for part := last; part >= 0; part-- {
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

// AppendCredit appends credit for the sender of ch, and offers it the encodings that a can decode.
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

// ParseCredit decodes a frame of type Credit.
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

// An Assembler joins the frames of one channel into items. It checks the order of the frames within an item.
// channel.Receiver checks the order of the items.
type Assembler struct {
	max     int
	codec   Codec
	pending []byte // the payload so far of an incomplete item, which the next three fields identify
	kind    Type
	attempt dataflow.Attempt
	seq     uint64
	part    uint32 // the part that is expected next; 0: a new item
	free    []spi.Batch
}

// maxFree bounds the empty batches that are kept for reuse. One credit returns at most as many.
const maxFree = 64

// Reuse takes back batches that were consumed and reset.
func (a *Assembler) Reuse(free []spi.Batch) {
	a.free = append(a.free, free[:min(len(free), maxFree-len(a.free))]...)
}

// NewAssembler returns the assembler of a channel whose items have at most maxItem bytes. 0 means twice MaxRow, which
// leaves room for the largest row and the rest of its batch.
func NewAssembler(c Codec, maxItem int) *Assembler {
	if maxItem == 0 {
		maxItem = 2 * MaxRow
	}
	return &Assembler{max: maxItem, codec: c}
}

// Add consumes the next frame, and ok reports that it has completed an item. Add decodes the rows, so it should run
// on the turn of the receiving subtask.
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
		a.pending = nil // one large row must not pin its memory forever
	}
	a.pending, a.part = a.pending[:0], 0
	return it, err == nil, err
}

// decodeItem decodes the joined payload p of an item whose last frame is f.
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
		// The length tells which optional fields follow the two epochs: 8 bytes of clock, 1 of flags and 4 of Behind.
		// A sender omits a field that is zero, so such a field is not consumed here, and fails the length check
		// below.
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
