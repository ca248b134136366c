package actors

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/dataflow"
)

// remoteChannel is the far end of a channel in another worker.
type remoteChannel struct {
	ch        dataflow.ChannelID
	farEnd    dataflow.SubtaskID
	link      Link
	codec     frame.Codec
	pending   []byte           // frames of this turn
	assembler *frame.Assembler // of an input

	peerEncodings atomic.Uint64 // frame.Encodings that the receiver of an output has named
}

// encoding returns the best codec that the receiver is known to read.
func (r *remoteChannel) encoding() frame.Codec {
	if c, ok := r.codec.(frame.ColumnCodec); ok {
		return c.For(frame.Encodings(r.peerEncodings.Load()))
	}
	return r.codec
}

func (a *Attempt) dial(id dataflow.SubtaskID, ch dataflow.ChannelID) (*remoteChannel, error) {
	link, err := a.opts.Dialer.Dial(id)
	if err != nil {
		return nil, fmt.Errorf("channel %s: subtask %s: %w", ch, id, err)
	}
	c, err := a.opts.Rows(a.opts.Plan.Edges[ch.Edge].Edge)
	if err != nil {
		return nil, fmt.Errorf("channel %s: %w", ch, err)
	}
	return &remoteChannel{ch: ch, farEnd: id, link: link, codec: c, assembler: frame.NewAssembler(c, 0)}, nil
}

// creditForOlderPeers tops up the first credit of channels to workers that may expect channel.Legacy.
func (sub *subtaskActor) creditForOlderPeers() {
	for i, p := range sub.outputs {
		if p.remote != nil && sub.a.opts.OlderPeers {
			missing := channel.Legacy().Rows - channel.Initial().Rows
			sub.machine.Credit(i, channel.Credit{Rows: missing, Timer: dataflow.MaxTime})
		}
	}
}

// sendRemote encodes an item for another worker. Its container is free at once.
func (sub *subtaskActor) sendRemote(out int, r *remoteChannel, it channel.Item) {
	need := frame.Overhead + 16
	if it.Kind == channel.Rows {
		need += int(it.Bytes) + 16*it.Batch.Len() // as a rule
	}
	if len(r.pending) > 0 && cap(r.pending)-len(r.pending) < need {
		r.link.Send(r.pending)
		r.pending = r.pending[:0:0]
	} else if len(r.pending) == 0 {
		sub.unflushed = append(sub.unflushed, out)
	}
	if cap(r.pending) == 0 {
		r.pending = frame.Buffer(need)
	}
	b, err := frame.AppendItem(r.pending, r.ch, it, r.encoding())
	if err != nil {
		sub.machine.Kill(err)
		return
	}
	r.pending = b
	if it.Kind == channel.Rows {
		it.Batch.Reset()
		sub.machine.Reuse(out, it.Batch)
	}
}

// receiveFrame files an item from another worker.
func (sub *subtaskActor) receiveFrame(msg *remoteFrame) {
	r := sub.inputs[msg.in].remote
	it, ok, err := r.assembler.Add(msg.f)
	frame.Free(msg.f.Payload)
	if err != nil {
		sub.machine.Kill(sub.a.channelError(r, err))
	} else if ok {
		sub.machine.Receive(msg.in, it)
		if _, err := sub.machine.Err(); err != nil && errors.As(err, new(*channel.GapError)) {
			sub.fail("", sub.a.channelError(r, err))
		}
	}
}

// channelError adds the workers at both ends of a channel to an error of it.
func (a *Attempt) channelError(r *remoteChannel, err error) error {
	return fmt.Errorf("rows between %s: %w", a.opts.Dialer.Ends(r.farEnd), err)
}

// A DamagedError is what Deliver refuses a frame with whose header still names a sender.
// The attempt must fail.
type DamagedError struct {
	From dataflow.SubtaskID // by the header, which may be what is damaged
	Err  error              // what Unwrap returns
}

// Error is that of the cause.
func (e *DamagedError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Err }

// attributeDamage adds to err who the first frame of b claims to be from.
func (a *Attempt) attributeDamage(b []byte, err error) error {
	f, ok := frame.Claimed(b)
	if !ok || f.Channel.Edge < 0 || f.Channel.Edge >= len(a.opts.Plan.Edges) {
		return err
	}
	edge := a.opts.Plan.Edges[f.Channel.Edge]
	if f.Type == frame.Credit {
		return &DamagedError{dataflow.SubtaskID{Chain: edge.To, Index: f.Channel.To}, err}
	}
	return &DamagedError{dataflow.SubtaskID{Chain: edge.From, Index: f.Channel.From}, err}
}

// Deliver takes whole frames that the link of another worker sent, in the order in
// which they were sent. It does not keep b. Frames of another attempt are
// dropped. After an error the connection is of no further use.
func (a *Attempt) Deliver(b []byte) error {
	return a.deliverTo(b, func(dataflow.SubtaskID) *Attempt { return a })
}

// deliverTo gives each frame to the Attempt that of returns for its subtask. One that is
// for none is a's to refuse.
func (a *Attempt) deliverTo(b []byte, attemptOf func(dataflow.SubtaskID) *Attempt) error {
	for len(b) > 0 {
		f, n, err := frame.Parse(b)
		if err != nil {
			return a.attributeDamage(b, err)
		}
		if n == 0 {
			return a.attributeDamage(b, fmt.Errorf("actors: %d bytes are left behind the last frame", len(b)))
		}
		b = b[n:]
		to := a
		if f.Channel.Edge < len(a.opts.Plan.Edges) {
			to = cmp.Or(attemptOf(a.addressee(f)), a)
		}
		if f.Attempt != to.opts.Attempt || to.ctx.Err() != nil { // once stopped, frames go nowhere
			continue
		}
		if err := to.deliver(f); err != nil {
			return err
		}
	}
	return nil
}

// addressee returns the subtask that a frame is for.
func (a *Attempt) addressee(f frame.Frame) dataflow.SubtaskID {
	edge := a.opts.Plan.Edges[f.Channel.Edge]
	if f.Type == frame.Credit {
		return dataflow.SubtaskID{Chain: edge.From, Index: f.Channel.From}
	}
	return dataflow.SubtaskID{Chain: edge.To, Index: f.Channel.To}
}

func (a *Attempt) deliver(f frame.Frame) error {
	if f.Channel.Edge >= len(a.opts.Plan.Edges) {
		return fmt.Errorf("actors: a frame of channel %s: the plan has %d edges", f.Channel, len(a.opts.Plan.Edges))
	}
	sub := a.byID[a.addressee(f)]
	if f.Type == frame.Credit {
		c, err := frame.ParseCredit(f)
		if err != nil {
			return err
		}
		i := sub.remoteChannelIndex(f.Channel, false)
		if i >= 0 {
			sub.outputs[i].remote.peerEncodings.Store(uint64(f.Reads()))
			a.send(sub, &credit{out: i, Credit: c})
			return nil
		}
		return fmt.Errorf("actors: credit of channel %s, whose sender does not run here", f.Channel)
	}
	i := sub.remoteChannelIndex(f.Channel, true)
	if i < 0 {
		return fmt.Errorf("actors: a frame of channel %s, whose receiver does not run here", f.Channel)
	}
	f.Payload = append(frame.Buffer(len(f.Payload)), f.Payload...)
	a.send(sub, &remoteFrame{in: i, f: f})
	return nil
}

// remoteChannelIndex finds the number of a channel from or to another worker; -1 if it is not
// one of d, which may be nil.
func (sub *subtaskActor) remoteChannelIndex(ch dataflow.ChannelID, in bool) int {
	if sub == nil {
		return -1
	}
	peers := sub.outputs
	if in {
		peers = sub.inputs
	}
	return slices.IndexFunc(peers, func(p peer) bool { return p.remote != nil && p.remote.ch == ch })
}
