package cluster

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
)

// tap keeps what is written to a socket.
type tap struct {
	net.Conn
	written bytes.Buffer
}

func (t *tap) Write(b []byte) (int, error) {
	t.written.Write(b)
	return t.Conn.Write(b)
}

// Who got a socket and its seal speak in private, and not with one who has the seal of another connection.
func TestSeal(t *testing.T) {
	dir := t.TempDir()
	a := openPort(t, PortOptions{Listen: "127.0.0.1:0", Keys: keysOf(t, dir, "a")})
	b := openPort(t, PortOptions{Listen: "127.0.0.1:0", Keys: keysOf(t, dir, "b")})
	const text = "what a customer bought"
	var before []byte
	for _, mixed := range []bool{false, true} {
		dialled, taken := connect(t, a, b)
		there, theirs, err1 := DetachTLS(taken, false)
		here, ours, err2 := DetachTLS(dialled, true)
		if err := errors.Join(err1, err2); err != nil || len(ours) != SealSize || !bytes.Equal(ours, theirs) || bytes.Equal(ours, before) {
			t.Fatalf("seals %x and %x, after %x: %v", ours, theirs, before, err)
		}
		if mixed {
			theirs = before
		}
		before = ours
		wire := &tap{Conn: here}
		w, err1 := ResumeTLS(wire, ours, true)
		r, err2 := ResumeTLS(there, theirs, false)
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		sent := make(chan error)
		go func() {
			_, err := io.WriteString(w, text)
			sent <- errors.Join(err, w.Close())
		}()
		got, _ := io.ReadAll(r) // the writer says why not
		err := <-sent
		switch {
		case bytes.Contains(wire.written.Bytes(), []byte(text)):
			t.Error("the text can be read on the socket")
		case mixed && (len(got) > 0 || err == nil || !strings.Contains(err.Error(), "not the process")):
			t.Errorf("with another seal %q came: %v", got, err)
		case !mixed && (string(got) != text || err != nil):
			t.Errorf("%q came: %v", got, err)
		}
	}
}
