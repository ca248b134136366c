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

// This file runs one replica of the Raft log in which the job managers record their decisions. It wires up
// hashicorp/raft with a bolt file for the entries, files for the snapshots, and the process's Port as the transport.
// Entries are opaque bytes, which a deterministic state machine (Applier) interprets. A single process uses the same
// log, with itself as the only voter.
//
// Invariants:
//   - Append succeeds only after the entry is durable on a majority of the voters and applied on this node.
//   - A failed Append may still take effect, so every entry must be safe to append twice.
//   - When Lead returns nil, all entries of earlier leaders are applied.

// An Applier is the deterministic state machine behind a Log. Its methods are
// called one at a time.
type Applier interface {
	// Apply applies one entry and returns its result, which may depend only on this entry and those before it. A result
	// of type error means that the machine has stopped.
	Apply(entry []byte) any
	// Snapshot returns the encoded state.
	Snapshot() ([]byte, error)
	// Restore replaces the state.
	Restore([]byte) error
}

// LogOptions configures a Log. A zero field means its default.
type LogOptions struct {
	Dir           string        // the folder of the log and its snapshots; required
	Node          string        // the id of a replica without a Port that has stored none; "node-1"
	ElectionAfter time.Duration // the heartbeat and election timeout; 1 s
	SnapshotEvery uint64        // entries between snapshots; 4096
	Logger        *slog.Logger  // gets Raft's errors, such as a full disk; by default they are discarded

	// Port is where the other replicas reach this one. It is nil if there are no others.
	Port *Port
	// Join returns the id of the cluster (Identity.Cluster) that a new replica joins. It is not called if Dir already
	// has a log. If Join is nil or returns "", this replica founds a new cluster.
	Join func() (string, error)
	// Isolated keeps the replica from exchanging anything with the others until Connect is called.
	Isolated bool
	// WriteFailed is called when the log cannot be written. It must not block, and may be nil.
	WriteFailed func(error)
}

// ErrNotLeader reports that this node cannot append now. The caller must stop
// acting as leader.
var ErrNotLeader = errors.New("cluster: this node is not the leader")

// ErrAppend reports that an entry could not be appended for a reason other than ErrNotLeader.
var ErrAppend = errors.New("cluster: append")

// A Log is this node's replica of the Raft log. With one voter it elects itself.
type Log struct {
	raft  *raft.Raft
	store logStore
	app   Applier
	self  Identity
	port  *Port

	unreachable unreachableNodes // the nodes that miss this leader's heartbeats
	elections   *electionTuner
	acks        *ackTracker // for confirming leadership: verify.go
	abstention  *abstention
	peers       *peers // nil without a Port

	removing sync.Mutex // held while a node is removed
}

// fileLockTimeout is how long opening the log waits for a process that is still exiting to release it.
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

// OpenReplica opens or creates the log in opts.Dir. Unlike OpenLog, it does not wait for this node to become the
// leader.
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

// Lead waits until this node is the leader and has applied all earlier entries.
func (l *Log) Lead(ctx context.Context) error {
	err := l.awaitLeader(ctx)
	if m, ok := l.app.(interface{ Err() error }); ok && err == nil {
		err = m.Err() // the state machine may have stopped during the replay
	}
	return err
}

// newRaftLogger returns a logger for the Raft library that forwards only errors to log, which may be nil.
func newRaftLogger(log *slog.Logger) hclog.Logger {
	logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Output: io.Discard})
	if log != nil {
		logger.RegisterSink(&errorSink{log: log, lastLogged: map[string]time.Duration{}})
	}
	return logger
}

// startRaft starts the replica on an open store, which the caller closes if that fails.
func startRaft(opts LogOptions, app Applier, store logStore) (*Log, error) {
	logger := newRaftLogger(opts.Logger)
	snaps, err := raft.NewFileSnapshotStoreWithLogger(opts.Dir, 2, logger) // retains two snapshots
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
	abstains := &abstention{begun: make(chan struct{})}
	timeout := cmp.Or(opts.ElectionAfter, time.Second)
	if opts.Port == nil {
		_, transport = raft.NewInmemTransport(raft.ServerAddress(id))
	} else {
		others = newPeers(opts.Port, self, opts.Isolated)
		// MaxRPCsInFlight of 1 turns off the library's pipelining. The pipeline can deadlock when the leader steps down
		// with requests in flight, and the log could then never be closed.
		network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: others, MaxPool: 3,
			MaxRPCsInFlight: 1, Timeout: handshakeTimeout, Logger: logger, MsgpackUseNewTimeFormat: true})
		transport = &drainingTransport{ackTransport: ackTransport{nodeTransport{network, abstains}, acks}}
	}
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = timeout, timeout, timeout
	conf.SnapshotThreshold = cmp.Or(opts.SnapshotEvery, 4096)
	conf.SnapshotInterval = 10 * time.Second // how often the threshold is checked
	// The founder starts as the only voter. A replica that joins gets its configuration from the leader.
	if !self.joined {
		boot := raft.Configuration{Servers: []raft.Server{{ID: id, Address: transport.LocalAddr()}}}
		if err := bootstrap(conf, store, snaps, transport, boot); err != nil {
			return nil, fmt.Errorf("cluster: bootstrap raft: %w", err)
		}
	}
	late := &lateTermStore{logStore: store, failed: opts.WriteFailed}
	r, err := raft.NewRaft(conf, fsmAdapter{app}, late, late, snaps, transport)
	if err != nil {
		if m, ok := app.(interface{ Err() error }); ok && m.Err() != nil {
			return nil, m.Err() // Raft's own error only says that no snapshot could be restored
		}
		return nil, fmt.Errorf("cluster: start raft: %w", err)
	}
	l := &Log{raft: r, store: store, app: app, self: self, port: opts.Port, acks: acks, peers: others,
		abstention: abstains, unreachable: unreachableNodes{nodes: map[raft.ServerID]bool{}}}
	r.RegisterObserver(raft.NewObserver(nil, false, l.unreachable.observe))
	l.elections = newElectionTuner(r, timeout, opts.Port == nil)
	return l, nil
}

func (l *Log) awaitLeader(ctx context.Context) error {
	for {
		if l.raft.State() == raft.Leader {
			// The barrier returns when all entries before it are applied.
			if err := l.raft.Barrier(0).Error(); err == nil {
				return nil
			}
		}
		select {
		case <-l.raft.LeaderCh():
		case <-time.After(20 * time.Millisecond): // another reader of LeaderCh may have taken the notification
		case <-ctx.Done():
			return fmt.Errorf("cluster: no leader was elected: %w", ctx.Err())
		}
	}
}

// Append appends an entry, and returns the state machine's result once the entry is durable and applied. After an error
// it is unknown whether the entry will take effect.
func (l *Log) Append(entry []byte) (any, error) {
	var f raft.ApplyFuture
	err := l.abstention.await(func() error {
		f = l.raft.Apply(entry, 10*time.Second)
		return f.Error()
	})
	if err != nil {
		if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
			return nil, ErrNotLeader
		}
		return nil, fmt.Errorf("%w: %w", ErrAppend, err)
	}
	if err, ok := f.Response().(error); ok {
		return nil, err // the state machine has stopped, and applies no more entries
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

// fsmAdapter adapts an Applier to raft.FSM.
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

// fsmSnapshot is an encoded state. It implements raft.FSMSnapshot.
type fsmSnapshot []byte

func (f fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := io.Copy(sink, bytes.NewReader(f)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (f fsmSnapshot) Release() {}

// errorSink forwards the errors of the Raft library to a logger. It logs each message at most once a minute, because a
// lasting fault is reported again at every election.
type errorSink struct {
	log        *slog.Logger
	mu         sync.Mutex
	lastLogged map[string]time.Duration // monotonic time by message; guarded by mu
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
