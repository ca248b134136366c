package taken

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/reload"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

const (
	freed  = 15 * time.Second // how long an address may be taken by a process that ends
	noRoom = 100 * time.Millisecond
)

// Folder is where the log of a source lies in the folder of a node.
func Folder(node, pipeline, source string) string {
	return filepath.Join(node, "inbox", url.PathEscape(pipeline), url.PathEscape(source))
}

// Logs are those of a process, by folder, with what fills them. Two attempts of a job share one while one
// takes over from the other, so that nothing is missed between. The zero value has none.
type Logs struct {
	mu  sync.Mutex
	all map[string]*filled
}

type filled struct {
	log   *inbox.Log
	by    string // the options of what fills it
	stop  func()
	users int
}

// Open opens the log of a source. fill, which is called unless it runs with the same options, starts what
// fills the log, and returns what ends that.
func (l *Logs) Open(env spi.Env, quota int64, fill func(*inbox.Log) (stop func(), err error)) (*inbox.Log, func() error, error) {
	home := env.Settings["node.dir"]
	if home == "" {
		return nil, nil, errors.New("this process has no folder for what comes")
	}
	folder, by := Folder(home, string(env.Pipeline), string(env.Operator)), fmt.Sprint(env.Connector.Options) // in the order of their names
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.all[folder]
	if x == nil {
		key, err := seal.Of(env.Settings)
		if err != nil {
			return nil, nil, err
		}
		log, err := inbox.Open(folder, inbox.Options{Quota: quota, Key: key})
		if err != nil {
			return nil, nil, err
		}
		x = &filled{log: log}
	}
	if x.stop == nil || x.by != by {
		if x.stop != nil {
			x.stop() // it may have the address
		}
		var err error
		if x.stop, err = fill(x.log); err != nil {
			x.stop = nil
			if x.users == 0 {
				err = errors.Join(err, x.log.Close())
			}
			return nil, nil, err
		}
		x.by = by
	}
	x.users++
	if l.all == nil {
		l.all = map[string]*filled{}
	}
	l.all[folder] = x
	return x.log, func() error { return l.close(folder, x) }, nil
}

// close gives a log back; the last of its users closes it.
func (l *Logs) close(folder string, x *filled) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x.users--; x.users > 0 {
		return nil
	}
	delete(l.all, folder)
	if x.stop != nil {
		x.stop()
	}
	return x.log.Close()
}

// Free listens at an address, which a process that ends may have for a moment.
func Free[T any](ctx context.Context, c clock.Clock, address string, listen func() (T, error)) (T, error) {
	const pause = 100 * time.Millisecond
	var l T
	inUse := func(err error) bool { return errors.Is(err, syscall.EADDRINUSE) }
	err := retry.Policy{First: pause, Max: pause, Within: freed}.Do(ctx, c, inUse, func() (err error) {
		l, err = listen()
		return err
	})
	if err != nil {
		return l, fmt.Errorf("cannot listen at %s: %w", address, err)
	}
	return l, nil
}

// Secure returns what a server speaks TLS with. It follows the files, because certificates are renewed.
func Secure(cert, key string) (*tls.Config, error) {
	return reload.Server(reload.File{Flag: "certificate", Path: cert}, reload.File{Flag: "key", Path: key})
}

// A Filler puts records into a log, and waits while that has no room.
type Filler struct {
	Log   *inbox.Log
	Clock clock.Clock
	Who   string // "syslog source"
	Say   *slog.Logger

	mu   sync.Mutex
	said map[string]time.Duration
}

// Warn says a text at most once a minute.
func (f *Filler) Warn(text string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.Clock.Monotonic()
	if at, ok := f.said[text]; ok && now-at < time.Minute {
		return
	}
	if f.said == nil {
		f.said = map[string]time.Duration{}
	}
	f.said[text] = now
	f.Say.Warn(f.Who+": "+text, args...)
}

// Put returns when the records are on the disk: false if the context ended before.
func (f *Filler) Put(ctx context.Context, records ...[]byte) bool {
	for len(records) > 0 {
		err := f.Log.AppendAll(records, f.Clock.Now().UnixMicro())
		if err == nil {
			break
		}
		if ctx.Err() == nil {
			f.Warn("what comes has to wait", "reason", err)
		}
		if clock.Sleep(ctx, f.Clock, noRoom) != nil {
			return false
		}
	}
	return true
}
