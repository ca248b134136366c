// Package sftp reaches the files of an SFTP server.
//
// A Server connects with its first call, and again when the connection was lost: a call then is
// repeated, so one that had an effect may find it done. A file that is read survives that; one
// that is written does not, because nobody knows what of it the server has kept.
//
// Concurrency: a Server is safe for concurrent use, a File belongs to one goroutine.
//
// Durability: what was written is durable after File.Sync, where the server offers fsync.
package sftp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

// ErrLost reports that the server cannot be reached, or was lost in the middle of a call.
var ErrLost = errors.New("the connection was lost")

// Options tell which server, and how both sides are known to each other.
type Options struct {
	Address    string // host or host:port
	User       string
	Password   secret.Value // of the user; or of the key, where that has one
	Key        secret.Value // a private key, or the file that holds it
	HostKey    string       // fingerprint of the server's key, such as SHA256:...; "": known_hosts tells
	KnownHosts string       // the file; "": those of the user and the machine

	Backoff objstore.Backoff // between tries
	Silence time.Duration    // after which a server that says nothing is given up; 30s
}

// A Server is one to which calls go by the paths of its files.
type Server struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc

	mu  sync.Mutex
	now *link // nil: none; guarded by mu
}

// A link is a connection.
type link struct {
	*sftp.Client
	ssh *ssh.Client
}

func (l *link) drop() {
	l.ssh.Close() // first: the client waits for answers
	l.Client.Close()
}

// New returns a server that is not yet connected to.
func New(o Options) *Server {
	o.Silence = cmp.Or(o.Silence, 30*time.Second)
	s := &Server{o: o}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close ends the connection. Calls that wait end, too.
func (s *Server) Close() error {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now != nil {
		s.now.drop()
		s.now = nil
	}
	return nil
}

// connected returns the connection, a new one where there is none.
func (s *Server) connected() (*link, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := context.Cause(s.ctx); err != nil {
		return nil, err
	}
	if s.now == nil {
		l, err := s.o.dial(s.ctx)
		if err != nil {
			return nil, err
		}
		s.now = l
		go s.watch(l)
	}
	return s.now, nil
}

// watch keeps a connection from falling silent, and forgets it when it ends.
func (s *Server) watch(l *link) {
	ended := make(chan struct{})
	go func() {
		l.ssh.Wait()
		close(ended)
	}()
	for {
		t := clock.Wall().NewTimer(s.o.Silence / 3)
		select {
		case <-t.C():
			l.ssh.SendRequest("keepalive@openssh.com", true, nil) // that it is refused is an answer, too
		case <-ended:
			t.Stop()
			s.lost(l)
			return
		}
	}
}

func (s *Server) lost(l *link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now == l {
		s.now = nil
		l.drop()
	}
}

// do calls f with a connection, and again with another one where it was lost.
func (s *Server) do(f func(l *link) error) error {
	err := s.o.Backoff.While(s.ctx, func(err error) bool { return errors.Is(err, ErrLost) }, func() error {
		l, err := s.connected()
		if err != nil {
			return err
		}
		if err = f(l); isLost(err) {
			s.lost(l)
			return fmt.Errorf("%w: %v", ErrLost, err) // not what it wraps: that may be io.EOF
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("sftp://%s: %w", s.o.Address, err)
	}
	return err
}

// isLost reports whether a request failed with its connection. A request that is sent before the client has noticed
// the loss gets the error of the socket.
func isLost(err error) bool {
	return errors.Is(err, sftp.ErrSSHFxConnectionLost) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.As(err, new(*net.OpError))
}

// named adds the path to an error, as those of package os have it.
func named(op, name string, err error) error {
	if err == nil || errors.Is(err, sftp.ErrSSHFxConnectionLost) {
		return err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// Stat tells what a file is.
func (s *Server) Stat(name string) (info fs.FileInfo, err error) {
	err = s.do(func(l *link) (err error) {
		info, err = l.Stat(name)
		return named("stat", name, err)
	})
	return info, err
}

// ReadDir tells what a folder has, with the names in order. Links are what they lead to.
func (s *Server) ReadDir(name string) (infos []fs.FileInfo, err error) {
	err = s.do(func(l *link) (err error) {
		if infos, err = l.ReadDir(name); err != nil {
			return named("read the folder", name, err)
		}
		for i, info := range infos {
			if info.Mode()&fs.ModeSymlink != 0 {
				if to, err := l.Stat(path.Join(name, info.Name())); err == nil {
					infos[i] = linked{to, info.Name()}
				}
			}
		}
		return nil
	})
	slices.SortFunc(infos, func(a, b fs.FileInfo) int { return strings.Compare(a.Name(), b.Name()) })
	return infos, err
}

// linked is a file under the name of a link to it.
type linked struct {
	fs.FileInfo
	name string
}

func (l linked) Name() string { return l.name }

// Rename gives a file another name. It fails where that is taken.
func (s *Server) Rename(from, to string) error {
	return s.do(func(l *link) error { return named("rename to "+to, from, l.Rename(from, to)) })
}

// Remove deletes a file.
func (s *Server) Remove(name string) error {
	return s.do(func(l *link) error { return named("remove", name, l.Remove(name)) })
}

// MkdirAll makes a folder, and those it lies in.
func (s *Server) MkdirAll(name string) error {
	return s.do(func(l *link) error { return named("make the folder", name, l.MkdirAll(name)) })
}

// Create makes a file to be written from its beginning.
func (s *Server) Create(name string) (w *Writer, err error) {
	err = s.do(func(l *link) error {
		f, err := l.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
		w = newWriter(f)
		return named("create", name, err)
	})
	return w, err
}
