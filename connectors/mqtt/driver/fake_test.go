package driver

import (
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/eclipse/paho.golang/packets"
)

// broker returns the address of a real broker, if WEIR_MQTT names one, else of a small one, and what publishes there.
func broker(t *testing.T) string {
	t.Helper()
	if url := os.Getenv("WEIR_MQTT"); url != "" {
		return url
	}
	_, url := small(t)
	return url
}

// small starts a small broker.
func small(t *testing.T) (f *fake, url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f = &fake{listener: l, conns: map[net.Conn]bool{}}
	f.wg.Go(f.serve)
	t.Cleanup(f.close)
	return f, "mqtt://" + l.Addr().String()
}

// A fake has one session, which gets a copy of a message for each subscription that it matches, and sends again what was
// not acknowledged. Like Mosquitto, it disconnects a client that publishes to a topic with a tab.
type fake struct {
	listener net.Listener
	wg       sync.WaitGroup

	mu      sync.Mutex
	conns   map[net.Conn]bool
	session bool
	reader  net.Conn
	filters []string
	next    uint16
	waits   []packets.Publish

	mostBytes *uint32 // of a packet
	forbidden string  // a topic or filter
}

func (f *fake) close() {
	f.listener.Close()
	f.mu.Lock()
	for c := range f.conns {
		c.Close()
	}
	f.mu.Unlock()
	f.wg.Wait()
}

func (f *fake) serve() {
	for {
		c, err := f.listener.Accept()
		if err != nil {
			return
		}
		f.mu.Lock()
		f.conns[c] = true
		f.mu.Unlock()
		f.wg.Go(func() {
			defer c.Close()
			for {
				p, err := packets.ReadPacket(c)
				if err != nil || !f.answer(c, p.Content) {
					return
				}
			}
		})
	}
}

// answer handles a packet, and returns false to close the connection.
func (f *fake) answer(c net.Conn, packet packets.Packet) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	reply := func(p packets.Packet) { _, _ = p.WriteTo(c) }
	none := new(packets.Properties)
	switch p := packet.(type) {
	case *packets.Connect:
		reply(&packets.Connack{SessionPresent: !p.CleanStart && f.session, Properties: &packets.Properties{MaximumPacketSize: f.mostBytes}})
		if !p.CleanStart {
			f.session, f.reader = true, c
			for _, m := range f.waits {
				m.Duplicate = true
				reply(&m)
			}
		}
	case *packets.Subscribe:
		filter, code := p.Subscriptions[0].Topic, byte(1)
		if filter == f.forbidden {
			code = packets.SubackNotauthorized
		} else if !slices.Contains(f.filters, filter) {
			f.filters = append(f.filters, filter)
		}
		reply(&packets.Suback{PacketID: p.PacketID, Reasons: []byte{code}, Properties: none})
	case *packets.Unsubscribe:
		f.filters = slices.DeleteFunc(f.filters, func(filter string) bool { return slices.Contains(p.Topics, filter) })
		reply(&packets.Unsuback{PacketID: p.PacketID, Reasons: make([]byte, len(p.Topics)), Properties: none})
	case *packets.Publish:
		if strings.ContainsAny(p.Topic, "\t+#") {
			reply(&packets.Disconnect{ReasonCode: packets.DisconnectMalformedPacket, Properties: none})
			return false
		}
		ack := &packets.Puback{PacketID: p.PacketID, Properties: none}
		if p.Topic == f.forbidden {
			ack.ReasonCode = packets.PubackNotAuthorized
		}
		for _, filter := range f.filters {
			if ack.ReasonCode == 0 && matches(filter, p.Topic) {
				f.next++
				m := packets.Publish{PacketID: f.next, QoS: 1, Topic: p.Topic, Payload: p.Payload, Properties: none}
				f.waits = append(f.waits, m)
				_, _ = m.WriteTo(f.reader)
			}
		}
		reply(ack)
	case *packets.Puback:
		if len(f.waits) > 0 && f.waits[0].PacketID == p.PacketID {
			f.waits = f.waits[1:]
		}
	case *packets.Pingreq:
		reply(new(packets.Pingresp))
	}
	return true
}

// matches is the rule of the specification, written without the code under test.
func matches(filter, topic string) bool {
	if topic[0] == '$' && filter[0] != '$' {
		return false
	}
	levels := strings.Split(topic, "/")
	for level := range strings.SplitSeq(filter, "/") {
		if level == "#" {
			return true
		}
		if len(levels) == 0 || level != "+" && level != levels[0] {
			return false
		}
		levels = levels[1:]
	}
	return len(levels) == 0
}
