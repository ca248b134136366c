package driver

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
)

// server returns the address of a real server without data, if WEIR_REDIS names one, else of a small one.
func server(t *testing.T) string {
	t.Helper()
	if url := os.Getenv("WEIR_REDIS"); url != "" {
		ask(t, url, "FLUSHALL")
		return url
	}
	_, url := small(t)
	return url
}

// small starts a small server.
func small(t *testing.T) (s *fake, url string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s = &fake{listener: l, keys: map[string]any{}, conns: map[net.Conn]bool{}}
	s.wg.Go(s.serve)
	t.Cleanup(s.close)
	return s, "redis://" + l.Addr().String()
}

func clientOf(t *testing.T, url string) *client {
	t.Helper()
	o, err := option.Read("test", []spec.Option{{Name: "url"}}, map[string]string{"url": url}, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := newClient(o)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ask sends one command.
func ask(t *testing.T, url string, command ...string) any {
	t.Helper()
	c := clientOf(t, url)
	defer c.close()
	x := newCommand(min(1, len(command)-1), command...)
	if err := c.do(t.Context(), x); err != nil || x.err != nil {
		t.Fatal(err, x.err)
	}
	return x.reply
}

// A fake does what the connector asks of a server, and no more.
type fake struct {
	listener net.Listener
	wg       sync.WaitGroup

	mu    sync.Mutex
	keys  map[string]any // [][]string: a stream, map[string]string: a hash, string
	last  int
	conns map[net.Conn]bool
}

func (s *fake) close() {
	s.listener.Close()
	s.hangUp()
	s.wg.Wait()
}

func (s *fake) hangUp() {
	s.mu.Lock()
	for c := range s.conns {
		c.Close()
	}
	s.mu.Unlock()
}

func (s *fake) serve() {
	for {
		c, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.mu.Lock()
		s.conns[c] = true
		s.mu.Unlock()
		s.wg.Go(func() {
			defer c.Close()
			in := bufio.NewReader(c)
			for {
				words, err := readCommand(in)
				if err != nil {
					return
				}
				s.mu.Lock()
				text := s.do(words)
				s.mu.Unlock()
				if _, err := c.Write([]byte(text)); err != nil {
					return
				}
			}
		})
	}
}

func readCommand(in *bufio.Reader) (words []string, err error) {
	var n, size int
	if _, err := fmt.Fscanf(in, "*%d\n", &n); err != nil {
		return nil, err
	}
	for range n {
		if _, err := fmt.Fscanf(in, "$%d\n", &size); err != nil {
			return nil, err
		}
		word := make([]byte, size+2)
		if _, err := io.ReadFull(in, word); err != nil {
			return nil, err
		}
		words = append(words, string(word[:size]))
	}
	return words, nil
}

func bulk(words ...string) string {
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, w := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
	}
	return text
}

func (s *fake) do(w []string) string {
	switch w[0] {
	case "XADD": // XADD KEY * ...
		if w[2] == "MAXLEN" { // XADD KEY MAXLEN n * ...
			said := s.do(slices.Delete(slices.Clone(w), 2, 4))
			n, _ := strconv.Atoi(w[3])
			all, _ := s.keys[w[1]].([][]string)
			s.keys[w[1]] = all[max(0, len(all)-n):]
			return said
		}
		all, ok := s.keys[w[1]].([][]string)
		if !ok && s.keys[w[1]] != nil {
			return "-WRONGTYPE no stream\r\n"
		}
		s.last++
		s.keys[w[1]] = append(all, append([]string{fmt.Sprint("1000-", s.last)}, w[3:]...))
		return "+OK\r\n"
	case "EVAL": // the script of the sink
		if s.keys[w[4]] == w[5] {
			return ":0\r\n"
		}
		for i := 7; i < len(w); {
			n, _ := strconv.Atoi(w[i])
			if said := s.do(append([]string{"XADD", w[3], "*"}, w[i+1:i+1+n]...)); said[0] == '-' {
				return said
			}
			i += n + 1
		}
		s.keys[w[4]] = w[5]
		return ":1\r\n"
	case "XINFO":
		all, ok := s.keys[w[2]].([][]string)
		if !ok {
			return "-ERR no such key\r\n"
		}
		return fmt.Sprintf("*8\r\n+length\r\n:%d\r\n+entries-added\r\n:%d\r\n", len(all), s.last) + "$17\r\nlast-generated-id\r\n" + bulk(all[len(all)-1][0])[4:] + "$11\r\nfirst-entry\r\n*2\r\n" + bulk(all[0][0])[4:] + "*0\r\n"
	case "XREAD": // XREAD COUNT n BLOCK ms STREAMS KEY ID
		all, _ := s.keys[w[6]].([][]string)
		var text string
		from, _ := parseID(w[7])
		n := 0
		for _, e := range all {
			if id, _ := parseID(e[0]); from.before(id) {
				text, n = text+"*2\r\n"+bulk(e[0])[4:]+bulk(e[1:]...), n+1
			}
		}
		if n == 0 {
			return "*-1\r\n"
		}
		return fmt.Sprintf("*1\r\n*2\r\n%s*%d\r\n%s", bulk(w[6])[4:], n, text)
	case "HSET":
		h, ok := s.keys[w[1]].(map[string]string)
		if !ok && s.keys[w[1]] != nil {
			return "-WRONGTYPE no hash\r\n"
		}
		if h == nil {
			h = map[string]string{}
		}
		for i := 2; i+1 < len(w); i += 2 {
			h[w[i]] = w[i+1]
		}
		s.keys[w[1]] = h
	case "HDEL":
		h, _ := s.keys[w[1]].(map[string]string)
		for _, name := range w[2:] {
			delete(h, name)
		}
	case "DEL":
		delete(s.keys, w[1])
	case "SET":
		s.keys[w[1]] = w[2]
	case "GET":
		text, _ := s.keys[w[1]].(string)
		return bulk(text)[4:]
	case "HGETALL":
		var out []string
		h, _ := s.keys[w[1]].(map[string]string)
		for _, k := range slices.Sorted(maps.Keys(h)) {
			out = append(out, k, h[k])
		}
		return bulk(out...)
	case "PEXPIRE":
	default:
		return "-ERR unknown command " + strings.Join(w, " ") + "\r\n"
	}
	return ":1\r\n"
}
