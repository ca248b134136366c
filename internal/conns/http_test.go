package conns

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener without a network. It fails with the errors that it is sent.
type pipes chan any

func (p pipes) Accept() (net.Conn, error) {
	switch next := (<-p).(type) {
	case net.Conn:
		return next, nil
	case error:
		return nil, next
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }

// call connects and says something.
func (p pipes) call(text string) net.Conn {
	here, there := net.Pipe()
	p <- there
	if text != "" {
		go io.WriteString(here, text)
	}
	synctest.Wait()
	return here
}

// served runs a test beside a server, in made-up time.
func served(t *testing.T, h http.HandlerFunc, test func(*testing.T, pipes)) {
	synctest.Test(t, func(t *testing.T) {
		l, s := make(pipes), HTTP(h)
		go s.Serve(l)
		test(t, l)
		s.Close()
		<-time.After(time.Minute) // it lingers behind a body that was not read
	})
}

func answerOf(t *testing.T, c net.Conn) (int, string) {
	t.Helper()
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(body)
}

const (
	get  = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	post = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\n"
)

// A lack of files ends no server.
func TestAcceptOutlastsLack(t *testing.T) {
	l := make(pipes, 2)
	want, _ := net.Pipe()
	l <- &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	l <- want
	l.Close()
	if got, err := Accept(l); got != want {
		t.Errorf("got %v, %v, want the connection", got, err)
	}
	if _, err := Accept(l); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a closed listener gives %v", err)
	}
}

// Those who say nothing make room for one who asks, the oldest first.
func TestSilentOnesMakeRoom(t *testing.T) {
	served(t, func(http.ResponseWriter, *http.Request) {}, func(t *testing.T, l pipes) {
		var silent []net.Conn
		for range MostWaiting {
			silent = append(silent, l.call(""))
		}
		if code, _ := answerOf(t, l.call(get)); code != http.StatusOK {
			t.Errorf("who asks gets %d", code)
		}
		for i, want := range []error{io.ErrClosedPipe, nil} {
			if _, err := io.WriteString(silent[i], "G"); !errors.Is(err, want) {
				t.Errorf("connection %d: %v, want %v", i, err, want)
			}
		}
	})
}

// A request too many is told so, and those that stall lose their place.
func TestTooManyRequests(t *testing.T) {
	for name, stalls := range map[string]string{"a body that does not come": post, "an answer that is not read": "GET /long HTTP/1.1\r\nHost: x\r\n\r\n"} {
		long := make([]byte, 1<<20)
		served(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/long" {
				w.Write(long)
			}
		}, func(t *testing.T, l pipes) {
			for range mostRequests {
				l.call(stalls)
			}
			if code, text := answerOf(t, l.call(post)); code != http.StatusServiceUnavailable || !strings.Contains(text, "1024 requests") {
				t.Errorf("%s: one too many gets %d %s", name, code, text)
			}
			<-time.After(stallFor + time.Second)
			if code, text := answerOf(t, l.call(get)); code != http.StatusOK {
				t.Errorf("%s: a minute later one gets %d %s", name, code, text)
			}
		})
	}
}

// Neither a slow upload nor long work is a stall.
func TestSlowIsNoStall(t *testing.T) {
	served(t, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		r.Body.Read(make([]byte, 1))
		<-time.After(time.Hour)
		if err == nil && r.Context().Err() == nil {
			w.Write(body)
		}
	}, func(t *testing.T, l pipes) {
		c := l.call(post)
		for _, part := range []string{"a", "b", "c"} {
			<-time.After(stallFor - time.Second)
			io.WriteString(c, part)
		}
		if _, got := answerOf(t, c); got != "abc" {
			t.Errorf("got %q", got)
		}
	})
}

// Who asks before sending a body hears a refusal without sending it.
func TestRefusalBeforeBody(t *testing.T) {
	served(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusForbidden) }, func(t *testing.T, l pipes) {
		asked := time.Now()
		if code, _ := answerOf(t, l.call(strings.Replace(post, "Host", "Expect: 100-continue\r\nHost", 1))); code != http.StatusForbidden || time.Since(asked) > 0 {
			t.Errorf("got %d after %v", code, time.Since(asked))
		}
	})
}
