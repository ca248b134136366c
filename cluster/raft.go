package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// An Applier is the deterministic state machine behind a Log. Its methods are
// called one at a time.
type Applier interface {
	// Apply changes the state by one entry and returns its answer, which must not
	// depend on anything but the entries before.
	Apply(entry []byte) any
	// Snapshot returns the encoded state.
	Snapshot() ([]byte, error)
	// Restore replaces the state.
	Restore([]byte) error
}

// LogOptions configures a Log. A zero field means its default.
type LogOptions struct {
	Dir           string        // where the log and snapshots lie; required
	Node          string        // this voter's id in a new log; "node-1"
	ElectionAfter time.Duration // heartbeat and election time-out; 1 s
	SnapshotEvery uint64        // entries between snapshots; 4096
	Logger        *slog.Logger  // hears Raft's errors, such as a full disk; discards

	// Port is where other voters reach this one; nil: there are none.
	Port *Port
	// Join returns the cluster (Identity.Cluster) whose log a new one becomes a replica of. It
	// is not called where there is a log; nil, or "" for an answer: a new one begins here.
	Join func() (string, error)
	// Isolated keeps the replica from exchanging anything with the others until Connect is called.
	Isolated bool
}

// ErrNotLeader reports that this node cannot append now. The caller must stop
// acting as leader.
var ErrNotLeader = errors.New("cluster: this node is not the leader")

// ErrAppend reports that the log failed to take an entry for another reason than ErrNotLeader.
var ErrAppend = errors.New("cluster: append")

// A Log is this node's replica of the Raft log. With one voter it elects itself.
type Log struct {
	raft  *raft.Raft
	store logStore
	app   Applier
	self  Identity
	port  *Port

	unreachable unreachableNodes
	elections   *electionTuner
	acks        *ackTracker
	peers       *peers // nil without a Port

	removing sync.Mutex // held while a node is removed
}

// fileLockTimeout is how long the log of a process that is just ending is waited for.
const fileLockTimeout = 3 * time.Second

// OpenLog opens or creates the log in opts.Dir, replays it into app and waits
// until this node leads or ctx is done.
func OpenLog(ctx context.Context, opts LogOptions, app Applier) (*Log, error) {
	l, err := OpenReplica(opts, app)
	if err != nil {
		return nil, err
	}
	if err := l.Lead(ctx); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// OpenReplica opens or creates the log in opts.Dir. It may be that another node leads.
func OpenReplica(opts LogOptions, app Applier) (*Log, error) {
	if opts.Dir == "" {
		return nil, errors.New("cluster: LogOptions.Dir is empty")
	}
	if err := os.MkdirAll(opts.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("cluster: raft folder: %w", err)
	}
	store, err := openLogStore(filepath.Join(opts.Dir, "log.db"))
	if err != nil {
		return nil, err
	}
	l, err := startRaft(opts, app, store)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return l, nil
}

// Lead waits until this node leads and all that was decided before is applied.
func (l *Log) Lead(ctx context.Context) error {
	err := l.awaitLeader(ctx)
	if m, ok := l.app.(interface{ Err() error }); ok && err == nil {
		err = m.Err() // of what was replayed
	}
	return err
}

// newRaftLogger returns a log for Raft that passes on its errors alone; log may be nil.
func newRaftLogger(log *slog.Logger) hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard})
	if log != nil {
		logger.RegisterSink(&errorSink{log: log, lastLogged: map[string]time.Duration{}})
	}
	return logger
}

func startRaft(opts LogOptions, app Applier, store logStore) (*Log, error) {
	logger := newRaftLogger(opts.Logger)
	snaps, err := raft.NewFileSnapshotStoreWithLogger(opts.Dir, 2, logger)
	if err != nil {
		return nil, fmt.Errorf("cluster: raft snapshots: %w", err)
	}
	self, err := loadOrCreateIdentity(opts, store)
	if err != nil {
		return nil, err
	}
	id := raft.ServerID(self.Node)
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = id, logger
	var transport raft.Transport
	var others *peers
	acks := &ackTracker{acked: map[raft.ServerID]uint64{}}
	timeout := cmp.Or(opts.ElectionAfter, time.Second)
	if opts.Port == nil {
		_, transport = raft.NewInmemTransport(raft.ServerAddress(id))
	} else {
		others = newPeers(opts.Port, self, opts.Isolated)
		// One request in flight to each: the library's pipeline of several waits for itself when
		// the leader loses its office meanwhile, and the log could never be closed.
		network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: others, MaxPool: 3, MaxRPCsInFlight: 1, Timeout: handshakeTimeout, Logger: logger, MsgpackUseNewTimeFormat: true})
		transport = &drainingTransport{ackTransport: ackTransport{nodeTransport{network}, acks}}
	}
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = timeout, timeout, timeout
	conf.SnapshotThreshold = cmp.Or(opts.SnapshotEvery, 4096)
	conf.SnapshotInterval = 10 * time.Second
	if !self.joined {
		boot := raft.Configuration{Servers: []raft.Server{{ID: id, Address: transport.LocalAddr()}}}
		if err := bootstrap(conf, store, snaps, transport, boot); err != nil {
			return nil, fmt.Errorf("cluster: bootstrap raft: %w", err)
		}
	}
	r, err := raft.NewRaft(conf, fsmAdapter{app}, store, store, snaps, transport)
	if err != nil {
		if m, ok := app.(interface{ Err() error }); ok && m.Err() != nil {
			return nil, m.Err() // Raft says no more than that it has no snapshot
		}
		return nil, fmt.Errorf("cluster: start raft: %w", err)
	}
	l := &Log{raft: r, store: store, app: app, self: self, port: opts.Port, acks: acks, peers: others, unreachable: unreachableNodes{nodes: map[raft.ServerID]bool{}}}
	r.RegisterObserver(raft.NewObserver(nil, false, l.unreachable.observe))
	l.elections = newElectionTuner(r, timeout, opts.Port == nil)
	return l, nil
}

func (l *Log) awaitLeader(ctx context.Context) error {
	for {
		if l.raft.State() == raft.Leader {
			if err := l.raft.Barrier(0).Error(); err == nil {
				return nil
			}
		}
		select {
		case <-l.raft.LeaderCh():
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("cluster: no leader was elected: %w", ctx.Err())
		}
	}
}

// Append appends an entry and returns the state machine's answer when it is
// durable and applied. An error means that it is unknown whether it ever will
// be; entries must be safe to append again.
func (l *Log) Append(entry []byte) (any, error) {
	f := l.raft.Apply(entry, 10*time.Second)
	if err := f.Error(); err != nil {
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
			return nil, ErrNotLeader
		}
		return nil, fmt.Errorf("%w: %w", ErrAppend, err)
	}
	if err, ok := f.Response().(error); ok {
		return nil, err // the machine applies nothing any more
	}
	return f.Response(), nil
}

// Term returns the current Raft term.
func (l *Log) Term() uint64 { return l.raft.CurrentTerm() }

// Close stops Raft and closes the log.
func (l *Log) Close() error {
	l.elections.stop()
	err := l.raft.Shutdown().Error()
	return errors.Join(err, l.store.Close())
}

// fsmAdapter is the Applier as hashicorp/raft wants it.
type fsmAdapter struct{ app Applier }

func (a fsmAdapter) Apply(e *raft.Log) any { return a.app.Apply(e.Data) }

func (a fsmAdapter) Snapshot() (raft.FSMSnapshot, error) {
	b, err := a.app.Snapshot()
	return fsmSnapshot(b), err
}

func (a fsmAdapter) Restore(r io.ReadCloser) error {
	b, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return err
	}
	return a.app.Restore(b)
}

type fsmSnapshot []byte

func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := io.Copy(sink, bytes.NewReader(f)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (f fsmSnapshot) Release() {}

// errorSink passes Raft's errors on, each kind once a minute: one that lasts comes with
// every election.
type errorSink struct {
	log        *slog.Logger
	mu         sync.Mutex
	lastLogged map[string]time.Duration // monotonic; guarded by mu
}

// Accept implements hclog.SinkAdapter.
func (f *errorSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	if level < hclog.Error {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	now := clock.Wall().Monotonic()
	if last, ok := f.lastLogged[msg]; !ok || now-last >= time.Minute {
		f.lastLogged[msg] = now
		f.log.Error("raft: "+msg, args...)
	}
}
