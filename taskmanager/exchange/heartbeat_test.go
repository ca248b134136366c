package exchange

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/queue"
)

// slow takes an hour for what it is given.
type slow struct{ got bytes.Buffer }

func (s *slow) Deliver(b []byte) error {
	<-time.After(time.Hour)
	s.got.Write(b)
	return nil
}

func (s *slow) Fail(dataflow.SubtaskID, error) {}

// A connection whose receiver is slow, or which has nothing to say, is as good after hours
// as before; one that says nothing at all fails at both ends when its silence is over.
func TestOnlySilenceEndsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHub(nil)
		to, key := new(slow), Key{Job: "j", Attempt: 1}
		h.Open(key, nil, dataflow.SubtaskID{}).Attach(to)
		a, b := net.Pipe()
		p, sent, received := &peer{out: queue.New[message]()}, make(chan error), make(chan error)
		go func() {
			_, err := io.WriteString(a, greeting+"here\n")
			sent <- errors.Join(err, p.sendLoop(h.withTimeout(a)))
		}()
		go func() {
			_, err := h.receive(h.withTimeout(b))
			received <- err
		}()
		for range 3 {
			p.send(message{head: header(key), frames: []byte("row ")})
			<-time.After(time.Minute)
		}
		<-time.After(4 * time.Hour)
		select {
		case err := <-sent:
			t.Fatalf("the sender gave up: %v", err)
		case err := <-received:
			t.Fatalf("the receiver gave up: %v", err)
		default:
		}
		if got := to.got.String(); got != "row row row " {
			t.Errorf("%q arrived", got)
		}
		a.Close()
		<-sent
		<-received

		for name, listen := range map[string]func(timeoutConn) error{
			"sender":   p.sendLoop,
			"receiver": func(c timeoutConn) error { _, err := h.receive(c); return err },
		} {
			a, b := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, b) }() // b is mute, and a hears that it is read
			since := time.Now()
			if err := listen(h.withTimeout(a)); err == nil || time.Since(since) != defaultTimeout || !strings.Contains(err.Error(), "nothing was heard for 4s") {
				t.Errorf("the %s ended after %v with %v", name, time.Since(since), err)
			}
			a.Close()
		}
	})
}
