package driver

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	mqttdecl "github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const (
	sinkWho      = "mqtt sink"
	batch        = 500 // rows
	answerWithin = 30 * time.Second
	atOnce       = 20 // rows that wait for their answer, which each broker allows
)

// Sink is the spi.SinkDriver of kind "mqtt". The zero value is ready to use.
type Sink struct {
	Stores objstore.Openers // can hold the outbox, besides local folders
}

func readSink(c dataflow.Connector) (o option.Set, err error) {
	o, err = option.Read(sinkWho, sinkOptions, c.Options, nil)
	if err != nil {
		return o, err
	}
	return o, mqttdecl.CheckURL(o.Text("url"))
}

// Check refuses unknown options and wrong types.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readSink(c)
	return err
}

// OpenWriter opens the outbox.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := readSink(env.Connector)
	if err != nil {
		return nil, err
	}
	w, err := outbox.Open(ctx, s.Stores, sinkWho, o.Text("topic"), env, o)
	if err != nil {
		return nil, err
	}
	w.Check = func(row []byte) error {
		_, err := topicOf(o, row)
		return err
	}
	return w, nil
}

// OpenCommitter opens what publishes batches.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, err := readSink(env.Connector)
	if err != nil {
		return nil, err
	}
	p := &publisher{Set: o.In(env), env: env}
	return outbox.Send(ctx, s.Stores, sinkWho, env, p.send, p.close)
}

// topicOf returns the topic of a row, or why it can have none.
func topicOf(o option.Set, row []byte) (string, error) {
	topic, err := outbox.Fill(o.Text("topic"), row)
	if err != nil {
		return "", err
	}
	return topic, checkTopic(topic)
}

// A publisher publishes rows, each at least once.
type publisher struct {
	option.Set
	env  spi.Env
	link *link // nil: it is to be opened
}

func (p *publisher) close() error {
	if p.link != nil {
		_ = p.link.Disconnect(new(paho.Disconnect)) // the broker has answered for all that counts
		p.link = nil
	}
	return nil
}

// open connects, unless there is a connection that is still alive.
func (p *publisher) open(ctx context.Context) error {
	if p.link != nil {
		select {
		case <-p.link.Done():
			p.link = nil
		default:
			return nil
		}
	}
	l := newLink()
	if err := l.connect(ctx, p.Set, "", paho.ClientConfig{}); err != nil {
		return err
	}
	p.link = l
	return nil
}

// send publishes a batch and waits until the broker has answered for all of it.
//
// A broker may refuse a row by closing the connection, which does not say which row it was. The rows that were in
// flight are then published one at a time.
func (p *publisher) send(ctx context.Context, _ string, body []byte) error {
	rows, err := outbox.Rows(body)
	if err != nil {
		return err
	}
	if err := p.open(ctx); err != nil {
		return fmt.Errorf("%w: %w", spi.ErrNotSent, err)
	}
	whys := make([]error, len(rows))
	for next, suspects := 0, 0; next < len(rows); {
		if err := p.open(ctx); err != nil {
			return err
		}
		alone, end := next < suspects, len(rows)
		if alone {
			end = next + 1
		}
		done, err := p.publish(ctx, rows[next:end], whys[next:end])
		next += done
		switch {
		case err == nil:
		case ctx.Err() != nil || errors.Is(err, errSilent):
			return err
		case !alone:
			suspects = next + atOnce
		case blamesMessage(err):
			whys[next] = err
			next++
		default:
			return err
		}
	}
	return outbox.RefusedOf(p.env, whys).Err()
}

var errSilent = fmt.Errorf("the broker does not answer within %v", answerWithin)

// publish publishes rows in order, and sets whys for those that the broker will never take. It returns how many rows
// are settled. After an error, the connection is closed.
func (p *publisher) publish(ctx context.Context, rows []json.RawMessage, whys []error) (done int, err error) {
	l := p.link
	defer context.AfterFunc(ctx, func() { l.abort(context.Cause(ctx)) })()
	watchdog := clock.Wall().AfterFunc(answerWithin, func() { l.abort(errSilent) })
	defer watchdog.Stop()
	answers := make([]<-chan packets.ControlPacket, 0, len(rows)) // nil for rows that were not sent
	broken := false                                               // the rows in flight may still have their answers
	for done < len(rows) && err == nil {
		if i := len(answers); i < len(rows) && i-done < atOnce && !broken {
			var m *paho.Publish
			if m, whys[i] = p.message(rows[i]); whys[i] != nil {
				answers = append(answers, nil)
				continue
			}
			_, err = l.PublishWithOptions(ctx, m, paho.PublishOptions{Method: paho.PublishMethod_AsyncSend})
			if err == nil {
				answers = append(answers, l.session.answer)
			} else if !errors.Is(err, paho.ErrInvalidArguments) { // such as retain, where the broker has none
				broken, err = true, nil
			}
			continue
		}
		switch {
		case done == len(answers):
			_ = l.socket.Close() // a write has failed; the client knows why
			err = l.wait()
		case answers[done] != nil:
			whys[done], err = p.verdict(<-answers[done])
		}
		if err == nil {
			done++
			watchdog.Reset(answerWithin)
		}
	}
	if err != nil {
		l.close()
	}
	return done, err
}

// message returns that of a row, or why the broker will never take it.
func (p *publisher) message(row []byte) (*paho.Publish, error) {
	topic, err := topicOf(p.Set, row)
	if err != nil {
		return nil, err
	}
	size := 2 + len(topic) + 2 + 1 + len(row) // with the topic's length, the packet ID and no properties
	size += 1 + len(binary.AppendUvarint(nil, uint64(size)))
	if size > p.link.mostBytes {
		return nil, fmt.Errorf("the message has %d bytes, and the broker takes at most %d", size, p.link.mostBytes)
	}
	return &paho.Publish{Topic: topic, QoS: 1, Retain: p.Switch("retain"), Payload: row}, nil
}

// verdict reads the answer to a message. never says why the broker will never take it, and err why it is to be tried again.
func (p *publisher) verdict(answer packets.ControlPacket) (never, err error) {
	ack, ok := answer.Content.(*packets.Puback)
	switch {
	case answer.Content == nil:
		return nil, p.link.wait()
	case !ok:
		return nil, fmt.Errorf("the broker answers a message with %s", answer.PacketType())
	case ack.ReasonCode < 0x80:
		return nil, nil
	}
	no := refusal(ack.ReasonCode)
	// Where all rows have the same topic, a missing permission is not the fault of one row.
	if blamesMessage(no) || no == packets.PubackNotAuthorized && outbox.NamesColumn(p.Text("topic")) {
		return no, nil
	}
	return nil, no
}
