package driver

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

func dial(t *testing.T, network, address string) net.Conn {
	t.Helper()
	c, err := net.Dial(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func send(t *testing.T, c io.Writer, text string) {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
}

// What came is read once, by whichever way, though the reader begins anew after some of it, and connections go on
// while one reader takes over from another.
func TestTakenOnce(t *testing.T) {
	d := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}
	s, at := Source{Logs: new(Logs)}, rig.FreeAddress(t)
	open := func(restored []dataflow.SplitState) spi.Reader {
		r, err := d.Open(s, socket.Syslog(at, stream.Raw(), socket.BadRecords(spi.BadRoute)), restored)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := open(nil)
	tcp, udp := dial(t, "tcp", at), dial(t, "udp", at)
	seen, sent := map[string]int{}, 0
	for round := range 6 {
		for range 3 {
			send(t, tcp, fmt.Sprintf("<13>m%d\n8 <13>m%03d", sent, sent+1))
			send(t, udp, fmt.Sprintf("<13>m%d", sent+2))
			sent += 3
		}
		rows, _ := d.Take(r, 5)
		where := r.Snapshot()
		d.Take(r, 4) // no checkpoint has them
		for _, row := range rows {
			seen[row]++
		}
		if round%2 == 0 { // a kill
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			r = open(where)
			tcp = dial(t, "tcp", at)
		} else { // a new version of the job
			next := open(where)
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			r = next
		}
		rows, _ = d.Take(r, 4)
		for _, row := range rows {
			seen[row]++
		}
		r.Completed(dataflow.Epoch(round+1), r.Snapshot())
	}
	if len(seen) != sent || r.Lag() != 0 {
		t.Errorf("got %d of %d messages, %d are left", len(seen), sent, r.Lag())
	}
	for row, n := range seen {
		if n != 1 {
			t.Errorf("%s came %d times", row, n)
		}
	}
	send(t, tcp, "hello\n")
	if _, bad := d.Take(r, 1); len(bad) != 1 || string(bad[0].Value) != "hello" || !strings.Contains(bad[0].Error, "no syslog message") {
		t.Errorf("got %+v", bad)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

// Lines are answered when they are kept, the last one may have no end, and a connection that breaks says so. What
// does not match is refused as it came.
func TestLines(t *testing.T) {
	d, at := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}, rig.FreeAddress(t)
	r, err := d.Open(Source{Logs: new(Logs)}, socket.Lines(at, stream.Raw(), socket.Acknowledge(), socket.BadRecords(spi.BadRoute), socket.Match(`^(?P<sku>\w+) (?P<n>\d+)`)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	c, _ := dial(t, "tcp", at).(*net.TCPConn)
	said := bufio.NewReader(c)
	send(t, c, "a 1\nb 2\nc")
	for range 2 {
		if answer, err := said.ReadString('\n'); answer != "OK\n" || err != nil {
			t.Fatal(answer, err)
		}
	}
	send(t, c, " 3")
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if answer, err := io.ReadAll(said); string(answer) != "OK\n" || err != nil {
		t.Fatal(answer, err)
	}
	broken, _ := dial(t, "tcp", at).(*net.TCPConn)
	send(t, broken, "d 4\n!\ne")
	if answer, err := bufio.NewReader(broken).ReadString('\n'); answer != "OK\n" || err != nil {
		t.Fatal(answer, err)
	}
	if err := errors.Join(broken.SetLinger(0), broken.Close()); err != nil { // a reset
		t.Fatal(err)
	}
	rows, bad := d.Take(r, 6)
	if got := strings.Join(rows, " "); got != `{"n":"1","sku":"a"} {"n":"2","sku":"b"} {"n":"3","sku":"c"} {"n":"4","sku":"d"}` {
		t.Error(got)
	}
	if len(bad) != 2 || string(bad[0].Value) != "!" || !strings.Contains(bad[0].Error, "does not match") ||
		string(bad[1].Value) != "e" || !strings.Contains(bad[1].Error, "the connection broke within it") {
		t.Errorf("got %+v", bad)
	}
}

// patient is a clock by which no time limit is reached.
type patient struct{ clock.Clock }

func (patient) Monotonic() time.Duration { return 0 }

// A connection whose goroutine does not run is not taken for a silent one.
func TestStopWaitsForUnreadBytes(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Check(t, err)
	defer l.Close()
	for text, want := range map[string]time.Duration{"a": quiet, "ab": leave} {
		send(t, dial(t, "tcp", l.Addr().String()), text)
		c, err := l.Accept()
		rig.Check(t, err)
		_, err = c.Read(make([]byte, 1))
		rig.Check(t, err)
		now := clock.NewFake(time.Time{})
		t.Cleanup(batchtest.Walk(t, now))
		x := &intake{conns: map[net.Conn]bool{c: true}}
		x.Clock = now
		x.ctx, x.cancel = context.WithCancel(t.Context())
		x.stop()
		if got := now.Monotonic(); got != want {
			t.Errorf("with one byte of %q read, stop took %v, want %v", text, got, want)
		}
	}
}

// What was sent before a source stops is taken, though nobody could send it again.
func TestStop(t *testing.T) {
	d, at := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}, rig.FreeAddress(t)
	lines, logs := socket.Lines(at, stream.Raw()), new(Logs)
	r, err := d.Open(Source{Logs: logs, Clock: patient{clock.Wall()}}, lines, nil)
	if err != nil {
		t.Fatal(err)
	}
	c := dial(t, "tcp", at)
	defer c.Close()
	if _, err := io.WriteString(c, "first\n"); err != nil {
		t.Fatal(err)
	}
	d.Take(r, 1) // the connection is being read
	const n = 100_000
	if _, err := io.WriteString(c, strings.Repeat("x\n", n)); err != nil {
		t.Fatal(err)
	}
	before := r.Snapshot()
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.Copy(io.Discard, c); got != 0 || err != nil {
		t.Errorf("the sender read %d bytes, %v: want the end", got, err)
	}
	if r, err = d.Open(Source{Logs: logs}, lines, before); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	d.Take(r, n)
}

// Only those are heard who may send: by their network, and by their certificate.
func TestWhoMaySend(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	form := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}}
	public, err := x509.CreateCertificate(rand.Reader, form, form, &private.PublicKey, private)
	key, kerr := x509.MarshalPKCS8PrivateKey(private)
	dir := t.TempDir()
	cert, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	if err := errors.Join(err, kerr, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)); err != nil {
		t.Fatal(err)
	}
	own := tls.Certificate{Certificate: [][]byte{public}, PrivateKey: private}
	known := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}}
	for _, tt := range []struct {
		name    string
		options []socket.Option
		client  *tls.Config // nil: no TLS
		heard   bool
	}{
		{"of a network", []socket.Option{socket.From("10.0.0.0/8", "127.0.0.1")}, nil, true},
		{"of another network", []socket.Option{socket.From("10.0.0.0/8")}, nil, false},
		{"by TLS", []socket.Option{socket.Certificate(cert, keyFile)}, &tls.Config{InsecureSkipVerify: true}, true},
		{"without TLS", []socket.Option{socket.Certificate(cert, keyFile)}, nil, false},
		{"with a certificate", []socket.Option{socket.Certificate(cert, keyFile), socket.Clients(cert)}, known, true},
		{"without a certificate", []socket.Option{socket.Certificate(cert, keyFile), socket.Clients(cert)}, &tls.Config{InsecureSkipVerify: true}, false},
	} {
		d, at := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}, rig.FreeAddress(t)
		r, err := d.Open(Source{Logs: new(Logs)}, socket.Syslog(at, stream.Raw(), tt.options...), nil)
		if err != nil {
			t.Fatal(tt.name, err)
		}
		c := dial(t, "tcp", at)
		if tt.client != nil {
			c = tls.Client(c, tt.client)
		}
		_, _ = io.WriteString(c, "<13>hello\n") // it may be closed already
		if tt.heard {
			d.Take(r, 1)
		} else if n, _ := io.Copy(io.Discard, c); n > 100 || r.Lag() != 0 { // an alert of TLS at most
			t.Errorf("%s: it was answered %d bytes, and %d records were taken", tt.name, n, r.Lag())
		}
		if err := c.Close(); err != nil && tt.heard { // else TLS may say goodbye to nobody
			t.Error(tt.name, err)
		}
		if err := r.Close(); err != nil {
			t.Error(tt.name, err)
		}
	}
}

// A port that anybody reaches does not open.
func TestDoors(t *testing.T) {
	for _, tt := range []struct {
		address string
		options []socket.Option
		want    string
	}{
		{"127.0.0.1:514", nil, ""}, {"localhost:514", nil, ""}, {"0.0.0.0:514", nil, "other machines reach"}, {":514", nil, "other machines reach"},
		{"0.0.0.0:514", []socket.Option{socket.From("10.0.0.0/8")}, ""}, {"0.0.0.0:514", []socket.Option{socket.From("10.0.0/8")}, "is no network"},
		{"0.0.0.0:514", []socket.Option{socket.Certificate("c", "k")}, "other machines reach"}, {"0.0.0.0:514", []socket.Option{socket.Certificate("c", "k"), socket.Clients("ca")}, ""},
		{"127.0.0.1:514", []socket.Option{socket.Clients("ca")}, "certificate of its own"}, {"514", nil, "want HOST:PORT"},
		{"127.0.0.1:514", []socket.Option{socket.Zone("Europe/Berln")}, "no time zone"},
	} {
		src := socket.Syslog(tt.address, stream.Raw(), tt.options...)
		err := Source{}.Check(dataflow.Connector{Kind: src.Kind, Format: "raw", Options: src.Options}, nil)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %v: got %v, want %q", tt.address, src.Options, err, tt.want)
		}
	}
}

// What logger sends comes as it was said, by each way that it knows.
func TestLogger(t *testing.T) {
	logger := testenv.Program(t, "logger")
	d, at := &batchtest.Desk{T: t, Settings: map[string]string{"node.dir": t.TempDir()}}, rig.FreeAddress(t)
	r, err := d.Open(Source{Logs: new(Logs)}, socket.Syslog(at, stream.Raw()), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, port, _ := net.SplitHostPort(at) //nolint:errcheck // FreeAddress made it
	for _, way := range []string{"-d --rfc3164", "-d --rfc5424", "-T --rfc3164", "-T --rfc5424", "-T --rfc3164 --octet-count", "-T --rfc5424 --octet-count"} {
		args := append([]string{"-n", "127.0.0.1", "-P", port, "-t", "shop", "-p", "local3.warning"}, strings.Fields(way)...)
		if said, err := exec.Command(logger, append(args, "two words")...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", way, err, said)
		}
		rows, _ := d.Take(r, 1)
		var m socket.Message
		if err := json.Unmarshal([]byte(rows[0]), &m); err != nil || m.Time == nil || m.Host == nil || m.App == nil || *m.App != "shop" || m.Facility != "local3" || m.Severity != "warning" || m.Message != "two words" {
			t.Errorf("%s: got %s, %v", way, rows[0], err)
		}
	}
}
