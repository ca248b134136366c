package driver

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/secret"
)

const (
	comeAgain = "30" // seconds, for those that find the log full
	atOnce    = 64   // bodies that are read at the same time
)

// Doors are the servers of a process, by address, and the logs behind them. Two attempts of a job
// share a door while one takes over from the other, so that it never closes.
type Doors struct {
	mu      sync.Mutex
	servers map[string]*server
	doors   map[string]*door // by folder
}

type server struct {
	http *http.Server
	addr net.Addr
	cert string // file, "" without TLS

	mu    sync.Mutex
	paths map[string]*door
}

// A door takes the records of one source.
type door struct {
	log    *inbox.Log
	server *server
	path   string
	users  int
	rules  atomic.Pointer[rules]
	room   chan struct{}
}

// rules say who may come in with what.
type rules struct {
	address, path, cert, key string
	token, hmacKey           secret.Value
	hmacField                string
	methods                  []string
	subpaths, empty, echo    bool
	status                   int
	most                     int64
	log                      *slog.Logger
	seals                    *seal.Key // nil: what waits is not encrypted
	clock                    clock.Clock
	put                      func(ctx context.Context, before int64) error // waits until the lake has the records before a number; nil: it need not
}

// open returns the door of a folder, which listens by the rules from now on.
func (d *Doors) open(ctx context.Context, folder string, quota int64, r *rules) (*door, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.doors == nil {
		d.doors, d.servers = map[string]*door{}, map[string]*server{}
	}
	x := d.doors[folder]
	if x == nil {
		log, err := inbox.Open(folder, inbox.Options{Quota: quota, Key: r.seals})
		if err != nil {
			return nil, err
		}
		x = &door{log: log, room: make(chan struct{}, atOnce)}
	}
	x.rules.Store(r)
	if x.server == nil || x.server != d.servers[r.address] || x.path != r.path {
		was, path := x.server, x.path
		if err := d.hang(ctx, x, r); err != nil {
			if x.users == 0 {
				err = errors.Join(err, x.log.Close())
			}
			return nil, err
		}
		d.unhang(was, path, x)
	}
	x.users++
	d.doors[folder] = x
	return x, nil
}

// hang lets a server lead to the door.
func (d *Doors) hang(ctx context.Context, x *door, r *rules) error {
	s := d.servers[r.address]
	if s == nil {
		var err error
		if s, err = serve(ctx, r); err != nil {
			return err
		}
		d.servers[r.address] = s
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch other := s.paths[r.path]; {
	case other != nil && other != x:
		return fmt.Errorf("another source of this node takes what comes to %s%s: choose another path", r.address, r.path)
	case s.cert != r.cert:
		return fmt.Errorf("another source of this node listens at %s with another certificate: give both the same", r.address)
	}
	s.paths[r.path] = x
	x.server, x.path = s, r.path
	return nil
}

// unhang takes the door from a path of a server, which ends with its last.
func (d *Doors) unhang(s *server, path string, x *door) {
	if s == nil {
		return
	}
	s.mu.Lock()
	if s.paths[path] == x {
		delete(s.paths, path)
	}
	left := len(s.paths)
	s.mu.Unlock()
	if left > 0 {
		return
	}
	for address, other := range d.servers {
		if other == s {
			delete(d.servers, address)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		s.http.Close()
	}
}

// close gives a door back; the last of its users closes it.
func (d *Doors) close(x *door) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if x.users--; x.users > 0 {
		return nil
	}
	for folder, other := range d.doors {
		if other == x {
			delete(d.doors, folder)
		}
	}
	d.unhang(x.server, x.path, x)
	return x.log.Close()
}

// serve starts a server.
func serve(ctx context.Context, r *rules) (*server, error) {
	var secure *tls.Config
	if r.cert != "" {
		var err error
		if secure, err = taken.Secure(r.cert, r.key); err != nil {
			return nil, err
		}
	}
	l, err := taken.Free(ctx, r.clock, r.address, func() (net.Listener, error) { return new(net.ListenConfig).Listen(ctx, "tcp", r.address) })
	if err != nil {
		return nil, err
	}
	s := &server{addr: l.Addr(), cert: r.cert, paths: map[string]*door{}}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	s.http = &http.Server{
		Handler: s, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(r.log.Handler(), slog.LevelDebug),
	}
	go s.http.Serve(l) //nolint:errcheck // it ends with the server
	return s, nil
}

// find returns the door of a path, or else the nearest one above it that accepts subpaths.
func (s *server) find(path string) (found *door) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.paths[path]; x != nil {
		return x
	}
	longest := 0
	for above, x := range s.paths {
		if len(above) > longest && x.rules.Load().subpaths && strings.HasPrefix(path, strings.TrimSuffix(above, "/")+"/") {
			found, longest = x, len(above)
		}
	}
	return found
}

// ServeHTTP finds the door.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := s.find(r.URL.Path)
	if x == nil {
		http.NotFound(w, r)
		return
	}
	x.ServeHTTP(w, r)
}

// ServeHTTP writes the body to the log and answers when it is there.
func (x *door) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rules := x.rules.Load()
	if !slices.Contains(rules.methods, r.Method) {
		w.Header().Set("Allow", strings.Join(rules.methods, ", "))
		http.Error(w, "send records with "+strings.Join(rules.methods, " or "), http.StatusMethodNotAllowed)
		return
	}
	token, hmacKey := rules.token.Reveal(), rules.hmacKey.Reveal()
	if token != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
		w.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(w, "the header Authorization does not have the token", http.StatusUnauthorized)
		return
	}
	if e := r.Header.Get("Content-Encoding"); e != "" && e != "identity" {
		http.Error(w, "send the body without compression", http.StatusUnsupportedMediaType)
		return
	}
	select {
	case x.room <- struct{}{}:
		defer func() { <-x.room }()
	case <-r.Context().Done():
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, rules.most))
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		http.Error(w, fmt.Sprintf("the body has more than %d bytes", rules.most), http.StatusRequestEntityTooLarge)
	case err != nil:
		http.Error(w, "the body did not come whole", http.StatusBadRequest)
	case hmacKey != "" && !signed(body, hmacKey, r.Header.Get(rules.hmacField)):
		http.Error(w, "the header "+rules.hmacField+" does not have the body's signature", http.StatusUnauthorized)
	case len(body) == 0 && !rules.empty:
		http.Error(w, "the body is empty", http.StatusBadRequest)
	default:
		err := x.log.Append(body, rules.clock.Now().UnixMicro())
		if err == nil && rules.put != nil {
			_, end := x.log.Range()
			err = rules.put(r.Context(), end)
		}
		if err != nil {
			rules.log.Warn("http source: a record was not taken", "error", err)
			w.Header().Set("Retry-After", comeAgain)
			http.Error(w, "there is no room now", http.StatusServiceUnavailable)
			return
		}
		rules.acknowledge(w, body)
	}
}

func (r *rules) acknowledge(w http.ResponseWriter, body []byte) {
	if !r.echo {
		w.WriteHeader(r.status)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream") // a browser must not render what a sender chose
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_ = http.NewResponseController(w).SetWriteDeadline(clock.Wall().Now().Add(time.Minute)) // for a sender that does not read
	w.WriteHeader(r.status)
	_, _ = w.Write(body) // the record is stored, whether or not the sender listens
}

// signed tells whether said is the signature of a body, as GitHub and others write it.
func signed(body []byte, key, said string) bool {
	said = strings.TrimPrefix(said, "sha256=")
	sum, err := hex.DecodeString(said)
	if err != nil {
		if sum, err = base64.StdEncoding.DecodeString(said); err != nil {
			return false
		}
	}
	h := hmac.New(sha256.New, []byte(key))
	h.Write(body) //nolint:errcheck // a hash takes all
	return hmac.Equal(sum, h.Sum(nil))
}

func readRules(o option.Set) *rules {
	methods := o.List("methods")
	if len(methods) == 0 {
		methods = []string{http.MethodPost}
	}
	return &rules{
		methods: methods, subpaths: o.Switch("subpaths"), empty: o.Switch("allow_empty"), echo: o.Switch("echo"), status: int(o.Whole("status")),
		address: o.Text("address"), path: o.Text("path"), cert: o.Text("certificate"), key: o.Text("key"),
		token: o.Secret("bearer"), hmacKey: o.Secret("hmac"), hmacField: o.Text("hmac_header"),
		most: o.Size("max_bytes"),
	}
}
