package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/broker/journal"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
)

// Options configures a Broker. A zero field means its default.
type Options struct {
	Listen string           // HOST:PORT, port 0 takes a free one; 127.0.0.1:0
	Dir    string           // folder of the data; without one it is lost at the end
	Topics map[string]int32 // created if they are missing, with so many partitions
	Clock  clock.Clock      // the wall clock
	Log    *slog.Logger     // nothing is logged

	Advertise  string // HOST:PORT that clients are told to use; the address at which each has reached the broker
	AutoCreate int32  // partitions of a topic that a client may create by asking for it; 0: clients may not
}

// A Broker is a running broker.
type Broker struct {
	dir     string
	clock   clock.Clock
	log     *slog.Logger
	journal *journal.Journal
	apis    map[int16]api
	listen  net.Listener
	cluster string // its id

	advertised address // zero if there is none
	autoCreate int32

	failed  chan error // has room for one
	closing chan struct{}
	tasks   sync.WaitGroup // connections, the janitor and the cleaner

	mu     sync.Mutex // guards the maps and ids; held for looking things up only
	topics map[string]*topic
	byID   map[topicID]*topic
	txns   map[string]*transaction
	groups map[string]*group
	conns  map[net.Conn]struct{}
	pids   struct{ next, reserved int64 }
}

// Start starts a broker.
func Start(o Options) (*Broker, error) {
	advertised, err := parseAdvertised(o.Advertise)
	if err != nil {
		return nil, err
	}
	if o.AutoCreate < 0 || o.AutoCreate > maxPartitions {
		return nil, fmt.Errorf("new topics cannot have %d partitions: want 1 to %d", o.AutoCreate, maxPartitions)
	}
	b := &Broker{
		advertised: advertised, autoCreate: o.AutoCreate,
		dir: o.Dir, clock: o.Clock, log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), closing: make(chan struct{}), failed: make(chan error, 1),
		topics: map[string]*topic{}, byID: map[topicID]*topic{}, txns: map[string]*transaction{}, groups: map[string]*group{}, conns: map[net.Conn]struct{}{},
	}
	b.clock = cmp.Or(b.clock, clock.Wall())
	b.apis = apis()
	err = b.open()
	if err == nil {
		err = b.retry(syscall.EADDRINUSE, func() (err error) {
			b.listen, err = net.Listen("tcp", cmp.Or(o.Listen, "127.0.0.1:0"))
			return err
		})
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	for name, partitions := range o.Topics {
		if b.topic(name) != nil {
			continue
		}
		if _, err := b.createTopic(name, partitions, nil); err != nil {
			return nil, errors.Join(fmt.Errorf("topic %q: %w", name, err), b.Close())
		}
	}
	b.tasks.Go(b.accept)
	b.tasks.Go(b.janitor)
	b.tasks.Go(b.cleaner)
	return b, nil
}

type address struct {
	host string
	port int32
}

func parseAdvertised(text string) (address, error) {
	if text == "" {
		return address{}, nil
	}
	host, digits, err := net.SplitHostPort(text)
	port, portErr := strconv.ParseUint(digits, 10, 16)
	if err != nil || portErr != nil || port == 0 || host == "" || net.ParseIP(host).IsUnspecified() {
		return address{}, fmt.Errorf("the advertised address is %q: want a HOST:PORT that clients can reach", text)
	}
	return address{host, int32(port)}, nil
}

// open reads the data folder and finishes what a kill interrupted.
func (b *Broker) open() error {
	path := ""
	if b.dir != "" {
		if err := os.MkdirAll(b.dir, 0o755); err != nil {
			return err
		}
		path = filepath.Join(b.dir, journalName)
	}
	err := b.retry(journal.ErrLocked, func() (err error) {
		b.journal, err = journal.Open(path)
		return err
	})
	if err != nil {
		return err
	}
	if err := b.importFolder(); err != nil {
		return err
	}
	if err := b.loadCluster(); err != nil {
		return err
	}
	if err := b.loadTopics(); err != nil {
		return err
	}
	if err := b.loadGroups(); err != nil {
		return err
	}
	return b.loadTxns()
}

const journalName = "journal"

// retry repeats what may fail for a moment because the broker before this one is still
// dying.
func (b *Broker) retry(passing error, try func() error) error {
	const pause, patience = 20 * time.Millisecond, 2 * time.Second
	transient := func(err error) bool { return errors.Is(err, passing) && b.dir != "" }
	return retry.Policy{First: pause, Max: pause, Within: patience}.Do(context.Background(), b.clock, transient, try)
}

// loadCluster reads, or makes, what the broker is known by.
func (b *Broker) loadCluster() error {
	for _, v := range b.journal.All("cluster") {
		if err := unmarshal(v, &b.cluster); err != nil {
			return err
		}
	}
	for _, v := range b.journal.All("producers") {
		if err := unmarshal(v, &b.pids.reserved); err != nil {
			return err
		}
	}
	b.pids.next = b.pids.reserved
	if b.cluster != "" {
		return nil
	}
	id := make([]byte, 8)
	if _, err := rand.Read(id); err != nil {
		return err
	}
	b.cluster = "weir-" + hex.EncodeToString(id)
	return b.journal.Write(journal.Set("cluster", b.cluster))
}

// newPID allocates a producer id, which is never used again.
func (b *Broker) newPID() (int64, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pids.next == b.pids.reserved {
		const block = 1000
		if err := b.journal.Write(journal.Set("producers", b.pids.reserved+block)); err != nil {
			return 0, err
		}
		b.pids.reserved += block
	}
	b.pids.next++
	return b.pids.next, nil
}

// Failed tells when the disk has refused to keep what it had taken. What it holds is
// unknown then: the broker must be closed, and the next one looks.
func (b *Broker) Failed() <-chan error { return b.failed }

// look finds out whether that has happened.
func (b *Broker) look() {
	err := b.journal.Err()
	for _, t := range b.allTopics() {
		for _, l := range t.logs {
			err = cmp.Or(err, l.Err())
		}
	}
	if err != nil {
		select {
		case b.failed <- err:
		default:
		}
	}
}

// Addr is where the broker listens.
func (b *Broker) Addr() string { return b.listen.Addr().String() }

func (b *Broker) now() int64 { return b.clock.Now().UnixMilli() }

func (b *Broker) accept() {
	for {
		c, err := b.listen.Accept()
		if err != nil {
			select {
			case <-b.closing:
				return
			default:
			}
			b.log.Warn("a connection was not accepted", "error", err) // out of files, say: others may end
			if clock.Sleep(context.Background(), b.clock, 100*time.Millisecond) != nil {
				return
			}
			continue
		}
		b.mu.Lock()
		b.conns[c] = struct{}{}
		b.mu.Unlock()
		b.tasks.Go(func() {
			b.serve(c)
			b.mu.Lock()
			delete(b.conns, c)
			b.mu.Unlock()
		})
	}
}

// janitor does what no request asks for.
func (b *Broker) janitor() {
	const (
		tick  = 100 * time.Millisecond
		sweep = 5 * time.Minute
	)
	swept := b.clock.Monotonic()
	for {
		select {
		case <-clock.After(b.clock, tick):
		case <-b.closing:
			return
		}
		b.expireTxns()
		b.expireMembers()
		b.look()
		if now := b.clock.Monotonic(); now-swept >= sweep {
			swept = now
			b.sweepIDs()
		}
	}
}

// Close ends the broker in order. What it was asked before is on disk.
func (b *Broker) Close() error {
	close(b.closing)
	var err error
	if b.listen != nil {
		err = b.listen.Close()
	}
	b.mu.Lock()
	for c := range b.conns {
		c.Close()
	}
	b.mu.Unlock()
	b.tasks.Wait()
	for _, t := range b.topics {
		for _, l := range t.logs {
			err = errors.Join(err, l.Close())
		}
	}
	if b.journal != nil {
		err = errors.Join(err, b.journal.Close())
	}
	return err
}
