package broker

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxRequest is the largest request that is read, as in Kafka.
const maxRequest = 100 << 20

// inFlight is how many answers of one connection may be waited for.
const inFlight = 64

// A call is one request and where it comes from.
type call struct {
	*Broker
	client  string
	peer    string
	address                 // by which the client reaches the broker
	gone    <-chan struct{} // closed when the connection has ended
}

// An answer is what the writing goroutine of a connection sends.
type answer struct {
	correlation int32
	resp        kmsg.Response // nil: none is wanted
	wait        func()        // completes resp; nil: it is complete
}

// serve reads requests until the connection ends.
func (b *Broker) serve(nc net.Conn) {
	gone := make(chan struct{})
	answers := make(chan answer, inFlight)
	b.tasks.Go(func() { b.reply(nc, answers) })
	defer func() {
		nc.Close()
		close(gone)
		close(answers)
	}()
	from := call{Broker: b, peer: nc.RemoteAddr().String(), gone: gone}
	host, port, _ := net.SplitHostPort(nc.LocalAddr().String())
	n, _ := strconv.Atoi(port)
	from.address = cmp.Or(b.advertised, address{host, int32(n)})
	in := bufio.NewReaderSize(nc, 64<<10)
	for {
		raw, err := readFrame(in)
		if err != nil {
			return
		}
		a, err := b.handle(from, raw)
		if err != nil {
			b.log.Warn("a connection is closed", "peer", from.peer, "client", from.client, "error", err)
			return
		}
		answers <- a
	}
}

func readFrame(in io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(in, size[:]); err != nil {
		return nil, err
	}
	n := int32(binary.BigEndian.Uint32(size[:]))
	if n < 8 || n > maxRequest {
		return nil, fmt.Errorf("a request of %d bytes", n)
	}
	raw := make([]byte, n)
	_, err := io.ReadFull(in, raw)
	return raw, err
}

// handle serves one request. An error ends the connection, as Kafka does with what it
// cannot read.
func (b *Broker) handle(from call, raw []byte) (answer, error) {
	r := kbin.Reader{Src: raw}
	key, version, correlation := r.Int16(), r.Int16(), r.Int32()
	client := r.NullableString()
	a, known := b.apis[key]
	if !known || version < a.min || version > a.max {
		if key == int16(kmsg.ApiVersions) {
			resp := b.versions(0) // says only which version to ask with
			resp.ErrorCode = kerr.UnsupportedVersion.Code
			resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey != key })
			return answer{correlation: correlation, resp: resp}, nil
		}
		return answer{}, fmt.Errorf("%s version %d is not served", kmsg.NameForKey(key), version)
	}
	if client != nil {
		from.client = *client
	}
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	if req.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if !r.Ok() {
		return answer{}, fmt.Errorf("%s: the header ends early", kmsg.NameForKey(key))
	}
	if err := req.ReadFrom(r.Src); err != nil {
		return answer{}, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(key), version, err)
	}
	resp := req.ResponseKind()
	wait := a.serve(&from, req, resp)
	if p, ok := req.(*kmsg.ProduceRequest); ok && p.Acks == 0 {
		resp = nil
	}
	return answer{correlation, resp, wait}, nil
}

// reply sends answers in the order of their requests.
func (b *Broker) reply(nc net.Conn, answers <-chan answer) {
	var buf []byte
	broken := false
	for a := range answers {
		if a.wait != nil {
			a.wait()
		}
		if a.resp == nil || broken {
			continue
		}
		buf = append(buf[:0], 0, 0, 0, 0)
		buf = binary.BigEndian.AppendUint32(buf, uint32(a.correlation))
		if a.resp.IsFlexible() && a.resp.Key() != int16(kmsg.ApiVersions) {
			buf = append(buf, 0) // no tags
		}
		buf = a.resp.AppendTo(buf)
		binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
		if _, err := nc.Write(buf); err != nil {
			broken = true
			nc.Close() // the reading side notices
		}
		if cap(buf) > 4<<20 {
			buf = nil
		}
	}
}
