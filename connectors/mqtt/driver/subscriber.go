package driver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/eclipse/paho.golang/paho/log"

	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/stream/spi"
)

// A subscriber is one connection of a reader. It is also the client's paho.Pinger, because the window needs a ping after
// each round of acknowledgements.
type subscriber struct {
	*link
	reader *reader

	resumed  chan struct{} // closed when the window is ready for this connection
	live     chan struct{} // closed when the subscriptions are in place or messages arrive
	liveOnce sync.Once
	offering sync.Mutex // held while a message waits for room in the reader
	wg       sync.WaitGroup
}

// connect begins the reader's session, or resumes it. The caller must call serve.
func (r *reader) connect(ctx context.Context) (*subscriber, error) {
	s := &subscriber{link: newLink(), reader: r, resumed: make(chan struct{}), live: make(chan struct{})}
	config := paho.ClientConfig{PingHandler: s, OnPublishReceived: []func(paho.PublishReceived) (bool, error){s.receive}}
	if err := s.connect(ctx, r.Set, r.client, config); err != nil {
		return nil, err
	}
	if !s.present {
		if r.known {
			r.Note("the broker has forgotten the session %s: what it had for it, and what was published since, is lost", r.client)
		}
		r.window.forget()
	}
	r.known = true
	r.window.resume()
	close(s.resumed)
	// The broker may first redeliver more than the reader has room for, so Open cannot wait for its answers.
	s.wg.Go(func() {
		defer s.goLive()
		if err := s.subscribe(); errors.Is(err, spi.ErrStop) {
			s.abort(err)
		} else if err != nil {
			_ = s.socket.Close() // the client reports why the connection broke
		}
	})
	select {
	case <-s.live:
	case <-ctx.Done():
	}
	return s, nil
}

func (s *subscriber) goLive() { s.liveOnce.Do(func() { close(s.live) }) }

// serve waits until the connection breaks or the reader closes.
func (s *subscriber) serve() error {
	defer s.wg.Wait()
	defer context.AfterFunc(s.reader.Ctx, func() { s.abort(net.ErrClosed) })()
	return s.wait()
}

// subscribe makes the session's subscriptions those of the reader's selection.
func (s *subscriber) subscribe() error {
	r := s.reader
	before := *r.subscribed.Load()
	var now []string
	for _, filter := range r.topics.subscriptions {
		served := r.topics.within(filter)
		seen := s.present && !slices.ContainsFunc(served, func(f string) bool { return !slices.Contains(before, f) })
		err := s.add(filter, seen && !slices.Contains(before, filter))
		if errors.Is(err, spi.ErrStop) && slices.Contains(r.topics.wider, filter) {
			r.Note("the filters %s overlap, and the broker refuses to replace them with %s: a message that matches several of them may arrive once for each", strings.Join(served, ", "), filter)
			for _, one := range served {
				if err = s.add(one, false); err != nil {
					break
				}
			}
			now = append(now, served...)
		} else {
			now = append(now, filter)
		}
		if err != nil {
			return err
		}
	}
	gone := slices.DeleteFunc(slices.Clone(before), func(f string) bool { return slices.Contains(now, f) })
	r.subscribed.Store(new(slices.Concat(now, gone)))
	if len(gone) > 0 {
		answer, err := s.Unsubscribe(r.Ctx, &paho.Unsubscribe{Topics: gone})
		if err != nil && answer != nil {
			r.Note("the broker does not end the subscriptions to %s, so their messages still arrive: %v", strings.Join(gone, ", "), err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	r.subscribed.Store(&now)
	return nil
}

// add subscribes to one filter. replaces tells that the session has already had its retained messages by other filters.
// An error of class spi.ErrStop says that the broker refuses the filter.
func (s *subscriber) add(filter string, replaces bool) error {
	options := paho.SubscribeOptions{Topic: filter, QoS: 1, RetainHandling: packets.RetainSendOnSubscribeIfNew}
	if replaces {
		options.RetainHandling = packets.RetainDoNotSend
	}
	answer, err := s.Subscribe(s.reader.Ctx, &paho.Subscribe{Subscriptions: []paho.SubscribeOptions{options}})
	switch {
	case answer == nil && !errors.Is(err, paho.ErrInvalidArguments):
		return err
	case answer == nil: // the broker has said that it has no such subscriptions
	case len(answer.Reasons) != 1:
		err = fmt.Errorf("the broker answers one subscription with %d results", len(answer.Reasons))
	case err != nil:
		err = refusal(answer.Reasons[0])
	case answer.Reasons[0] == 0:
		s.reader.Note("the broker grants only QoS 0 for %s: messages are lost whenever the job restarts or the connection breaks", filter)
	}
	if err != nil {
		return fmt.Errorf("%s: topic %s: %w: %w", who, filter, err, spi.ErrStop)
	}
	return nil
}

// receive offers a message to the reader, unless it has had it before.
func (s *subscriber) receive(p paho.PublishReceived) (handled bool, _ error) {
	r := s.reader
	select {
	case <-s.resumed:
	case <-r.Ctx.Done():
		return true, nil
	}
	s.goLive()
	if p.Packet.QoS > 1 {
		s.abort(fmt.Errorf("%s: the session %s has a QoS 2 subscription of another program: set client to an ID of its own: %w", who, r.client, spi.ErrStop))
		return true, nil
	}
	m := message{id: p.Packet.PacketID, again: p.Packet.Duplicate(), topic: p.Packet.Topic, value: p.Packet.Payload}
	if r.window.repeated(m) {
		r.hear()
		return true, nil
	}
	record := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(m.topic)+len(m.value)), uint16(len(m.topic)))
	record = append(append(record, m.topic...), m.value...)
	s.offering.Lock()
	defer s.offering.Unlock()
	r.Offer(taken.Record{Entry: inbox.Entry{Number: r.last.Add(1) - 1, At: clock.Wall().Now().UnixMicro(), Record: record}})
	return true, nil
}

// Run implements paho.Pinger. It acknowledges what a checkpoint has, and keeps the connection alive.
func (s *subscriber) Run(ctx context.Context, conn net.Conn, seconds uint16) error {
	select {
	case <-s.resumed:
	case <-ctx.Done():
		return nil
	}
	every := keepAlive / 2
	if seconds > 0 { // the broker may have shortened it
		every = min(every, time.Duration(seconds)*time.Second/2)
	}
	for {
		for _, id := range s.reader.window.heard() {
			if err := s.session.acknowledge(id); err != nil {
				return err
			}
		}
		if _, err := packets.NewControlPacket(packets.PINGREQ).WriteTo(conn); err != nil {
			return err
		}
		select {
		case <-s.reader.heard:
		case <-ctx.Done():
			return nil
		case <-clock.After(clock.Wall(), every):
		}
	}
}

// PingResp implements paho.Pinger.
func (s *subscriber) PingResp() { s.reader.window.pong() }

// PacketReceived implements paho.Pinger. It pauses the client's reading while the reader has no room. Otherwise the
// client would queue up to 65,535 messages of any size.
func (s *subscriber) PacketReceived() {
	s.offering.Lock()
	defer s.offering.Unlock()
}

// PacketSent implements paho.Pinger.
func (*subscriber) PacketSent() {}

// SetDebug implements paho.Pinger.
func (*subscriber) SetDebug(log.Logger) {}
