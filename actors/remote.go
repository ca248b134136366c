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

// This file has the channels between subtasks in different workers. The sender encodes its items (batches of rows,
// watermarks and barriers) as frames, and gives them to the Link that all channels to that worker share. The receiving
// worker calls Deliver, which routes each frame to its subtask's mailbox. Credit travels back in the same way.
//
//	sender's turn: sendRemote -> Link.Send -> network -> Deliver -> mailbox -> receiver's actor: receiveFrame
//
// Invariants:
//   - The frames of a channel keep their order. A damaged or missing frame fails the attempt, and is never skipped.
//   - Every frame carries the number of its attempt. Frames of another or a stopped attempt are dropped, which fences
//     off the senders of an earlier attempt.
//   - Deliver never waits for a subtask, because credit bounds what can be in flight. So one slow channel does not
//     block the others on its link.

// A remoteChannel is the local end of a channel whose other end is in another worker.
type remoteChannel struct {
	ch        dataflow.ChannelID
	farEnd    dataflow.SubtaskID
	link      Link
	codec     frame.Codec
	pending   []byte           // of an output: the frames that are not sent yet
	assembler *frame.Assembler // of an input: decodes frames, and joins fragments

	peerEncodings atomic.Uint64 // of an output: the frame.Encodings that the receiver announces with its credit
}

// encoding returns the best codec that the receiver is known to read. It may run an older version.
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

// sendRemote encodes an item into the pending frames of an output. Its batch can be reused at once.
func (sub *subtaskActor) sendRemote(out int, r *remoteChannel, it channel.Item) {
	need := frame.Overhead + 16
	if it.Kind == channel.Rows {
		need += int(it.Bytes) + 16*it.Batch.Len() // an estimate; the buffer grows if it is too low
	}
	// Sending a full buffer is cheaper than growing it. The link keeps the buffer, so a new one is needed.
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

// receiveFrame decodes a frame, and passes the item to the machine once it is complete.
func (sub *subtaskActor) receiveFrame(msg *remoteFrame) {
	r := sub.inputs[msg.in].remote
	it, ok, err := r.assembler.Add(msg.f)
	frame.Free(msg.f.Payload)
	if err != nil {
		sub.machine.Kill(sub.a.channelError(r, err))
	} else if ok {
		sub.machine.Receive(msg.in, it)
		// A gap in the sequence numbers means that the link has lost a frame, so the error should name both workers.
		if _, err := sub.machine.Err(); err != nil && errors.As(err, new(*channel.GapError)) {
			sub.fail("", sub.a.channelError(r, err))
		}
	}
}

// channelError adds the workers at both ends of a channel to an error.
func (a *Attempt) channelError(r *remoteChannel, err error) error {
	return fmt.Errorf("rows between %s: %w", a.opts.Dialer.Ends(r.farEnd), err)
}

// A DamagedError reports a corrupt frame whose header still names a sender. The attempt must fail.
type DamagedError struct {
	From dataflow.SubtaskID // according to the header, which may itself be damaged
	Err  error
}

// Error returns the message of the cause.
func (e *DamagedError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Err }

// attributeDamage wraps err in a DamagedError if the first frame of b names a plausible sender.
func (a *Attempt) attributeDamage(b []byte, err error) error {
	f, ok := frame.Claimed(b)
	if !ok || f.Channel.Edge < 0 || f.Channel.Edge >= len(a.opts.Plan.Edges) {
		return err
	}
	edge := a.opts.Plan.Edges[f.Channel.Edge]
	// Credit flows against the direction of its channel.
	if f.Type == frame.Credit {
		return &DamagedError{dataflow.SubtaskID{Chain: edge.To, Index: f.Channel.To}, err}
	}
	return &DamagedError{dataflow.SubtaskID{Chain: edge.From, Index: f.Channel.From}, err}
}

// Deliver takes whole frames that another worker has sent, in the order in which they were sent. It does not keep b.
// After an error, the connection must not be used any more.
func (a *Attempt) Deliver(b []byte) error {
	return a.deliverTo(b, func(dataflow.SubtaskID) *Attempt { return a })
}

// deliverTo gives each frame to the attempt that attemptOf returns for its subtask. A frame without one goes to a,
// which drops or rejects it.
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
		if f.Attempt != to.opts.Attempt || to.ctx.Err() != nil {
			continue
		}
		if err := to.deliver(f); err != nil {
			return err
		}
	}
	return nil
}

// addressee returns the subtask that a frame is for. Credit is for the channel's sender.
func (a *Attempt) addressee(f frame.Frame) dataflow.SubtaskID {
	edge := a.opts.Plan.Edges[f.Channel.Edge]
	if f.Type == frame.Credit {
		return dataflow.SubtaskID{Chain: edge.From, Index: f.Channel.From}
	}
	return dataflow.SubtaskID{Chain: edge.To, Index: f.Channel.To}
}

// deliver posts a frame to the mailbox of its subtask.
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
	f.Payload = append(frame.Buffer(len(f.Payload)), f.Payload...) // a copy, because the caller may reuse its buffer
	a.send(sub, &remoteFrame{in: i, f: f})
	return nil
}

// remoteChannelIndex returns the index of a remote channel among the subtask's inputs or outputs. It returns -1 if
// there is no such channel, or if sub is nil.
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
