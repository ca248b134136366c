package driver

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/flume"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/flumerpc"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A collector is a running source.
type collector struct {
	batchtest.Desk
	spi.Reader
	address string
}

func newCollector(t *testing.T, options ...flume.Option) *collector {
	c := &collector{Desk: batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}}
	c.address = rig.FreeAddress(t)
	c.start(options...)
	t.Cleanup(func() { check(t, c.Close()) })
	return c
}

func (c *collector) start(options ...flume.Option) {
	var err error
	c.Reader, err = c.Open(Source{new(taken.Logs)}, flume.Bodies(c.address, stream.Raw(), options...), nil)
	check(c.T, err)
}

// expect compares what the log holds now, without waiting for more.
func (c *collector) expect(bodies ...string) {
	c.T.Helper()
	if got, _ := c.Take(c.Reader, int(c.Lag())); !slices.Equal(got, bodies) {
		c.T.Errorf("got %.40q, want %.40q", got, bodies)
	}
}

// sinkTo returns a function that makes one attempt to send bodies.
func sinkTo(c *collector, options ...flume.Option) func(bodies ...string) error {
	o := batchtest.Open[flume.Event](c.T, Sink{}, flume.To(c.address, options...), c.T.TempDir())
	return func(bodies ...string) error {
		var events []flume.Event
		for _, b := range bodies {
			events = append(events, flume.Event{Body: []byte(b)})
		}
		handles := o.Prepare(events...)
		_, err := o.Committer.Commit(c.T.Context(), handles[0].Epoch, handles)
		return err
	}
}

func selfSigned(t *testing.T) (cert, key string) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	check(t, err)
	form := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	write := func(kind string, der []byte, err error) string {
		path := filepath.Join(t.TempDir(), "a.pem")
		check(t, errors.Join(err, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)))
		return path
	}
	der, err := x509.CreateCertificate(rand.Reader, form, form, public, private)
	cert = write("CERTIFICATE", der, err)
	der, err = x509.MarshalPKCS8PrivateKey(private)
	return cert, write("PRIVATE KEY", der, err)
}

// Events arrive unchanged if both sides agree. Otherwise the sink fails and nothing is stored.
func TestTransports(t *testing.T) {
	cert, key := selfSigned(t)
	other, _ := selfSigned(t)
	own, trust, secure, deflate := flume.Certificate(cert, key), flume.CAFile(cert), flume.TLS(), flume.Deflate()
	type options = []flume.Option
	for _, tt := range []struct {
		name         string
		source, sink options
		arrives      bool
	}{
		{"plain", options{flume.From("127.0.0.1")}, options{flume.Batch(1)}, true},
		{"deflate", options{deflate}, options{deflate, flume.Batch(2)}, true},
		{"mutual TLS", options{own, flume.Clients(cert)}, options{secure, trust, own}, true},
		{"TLS and deflate", options{own, deflate}, options{secure, trust, deflate}, true},
		{"another network", options{flume.From("10.0.0.0/8")}, nil, false},
		{"only the source deflates", options{deflate}, nil, false},
		{"only the sink deflates", nil, options{deflate}, false},
		{"only the source has TLS", options{own}, nil, false},
		{"unknown authority", options{own}, options{secure, flume.CAFile(other)}, false},
		{"no client certificate", options{own, flume.Clients(cert)}, options{secure, trust}, false},
		{"too large when inflated", options{deflate, flume.MaxRequestBytes(smallRequest)}, options{deflate}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, bodies := newCollector(t, tt.source...), []string{"a\nb", "", "\xe9\x00", strings.Repeat("x", smallRequest)}
			if err := sinkTo(c, tt.sink...)(bodies...); (err == nil) != tt.arrives {
				t.Errorf("the sink returned %v", err)
			}
			if !tt.arrives {
				bodies = nil
			}
			c.expect(bodies...)
		})
	}
}

func TestCompressionWithinTLS(t *testing.T) {
	c := newCollector(t, flume.Certificate(selfSigned(t)), flume.Deflate())
	conn, err := tls.Dial("tcp", c.address, &tls.Config{InsecureSkipVerify: true})
	check(t, err)
	client := flumerpc.NewClient(flumerpc.Deflate(conn), conn)
	defer client.Close()
	check(t, client.AppendBatch(t.Context(), [][]byte{flume.Encode(flume.Event{Body: []byte("a")})}))
	c.expect("a")
}

// Acknowledged events survive a restart without a checkpoint, and the sink reconnects.
func TestRestart(t *testing.T) {
	c := newCollector(t)
	send := sinkTo(c)
	check(t, send("a", "b"))
	check(t, c.Close())
	if first, second := send("lost"), send("lost"); first == nil || !errors.Is(second, spi.ErrNotSent) {
		t.Errorf("without a receiver: got %v, then %v", first, second)
	}
	c.start()
	check(t, send("c"))
	c.expect("a", "b", "c")
}

// A full log rejects a whole batch, and accepts it after a checkpoint.
func TestFullLog(t *testing.T) {
	c := newCollector(t, flume.Quota(16<<20), flume.MaxRequestBytes(4<<20))
	send, large := sinkTo(c, flume.Batch(2)), strings.Repeat("x", 1800<<10)
	fit := slices.Repeat([]string{large}, 8)
	check(t, send(fit...))
	if err := send(large, large); !errors.Is(err, flumerpc.ErrFailed) || !errors.Is(err, spi.ErrNotSent) {
		t.Errorf("got %v, want FAILED", err)
	}
	c.expect(fit...)
	c.Completed(1, c.Snapshot())
	check(t, send(large, large))
	c.expect(large, large)
}

func TestHTTP(t *testing.T) {
	c := newCollector(t, flume.HTTP(), flume.MaxRequestBytes(4096))
	defer http.DefaultClient.CloseIdleConnections()
	for body, want := range map[string]int{
		`[{"headers":{"n":1,"m":null},"body":"\u00e4"},{"body":1.50},{}]`: 200,
		`[]`: 200, `{"body":"a"}`: 400, `[{"body":"a"},{"body":{}}]`: 400, `[{"body":"a"}`: 400, "[{\"body\":\"\xe9\"}]": 400,
		strings.Repeat(" ", 4097): 413,
	} {
		response, err := http.Post("http://"+c.address+"/any", "application/json", strings.NewReader(body))
		check(t, err)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%.40q: got %d, want %d", body, response.StatusCode, want)
		}
	}
	c.expect("ä", "1.50", "")
}

func TestRowsOfGoJobs(t *testing.T) {
	var got flume.Event
	want := flume.Event{Headers: map[string]string{"a": "", "ä": "b"}, Body: []byte{0xff}}
	check(t, eventDecoder{row: eventType}.Decode(flume.Encode(want), unsafe.Pointer(&got), nil))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	type sale struct {
		N int `json:"n"`
	}
	c := newCollector(t)
	o := batchtest.Open[sale](t, Sink{}, flume.To(c.address), t.TempDir())
	check(t, o.Commit(o.Prepare(sale{7})))
	c.expect(`{"n":7}`)

	b := &batchtest.Batch[string]{Values: []string{strings.Repeat("x", maxSentBytes)}}
	_, err := batchtest.Open[string](t, Sink{}, flume.To(c.address), t.TempDir()).Writer.Write(b, 0)
	if err == nil || !strings.Contains(err.Error(), "the limit is 16 MiB") {
		t.Errorf("a large row: got %v", err)
	}
}
