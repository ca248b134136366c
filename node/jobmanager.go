package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/gossip"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/peer"
)

// This file has the life cycle of a job manager process in a highly available cluster. The job managers replicate their
// decisions with Raft, which replaces the ZooKeeper or Kubernetes services of Flink. One of them leads. The others
// apply the log, and forward the requests of users and redirect task managers to the leader.
//
//	follower -> elected: becomeLeader builds a Cluster -> jobs resumed: the leadership is published -> follower
//
// A Cluster belongs to exactly one Raft term. It is closed when that term ends, even if this job manager wins the next
// election too, because another leader may have decided something in between. Users and task managers see a Cluster
// only once its job manager has taken over the jobs.
//
// bootstrap.go, peers.go, voters.go and versions.go have the membership protocol.

// JobManagerOptions configures a job manager in a process of its own. Options.Dir and Options.TaskManagers are
// required. The latter is the cluster port, at which all other nodes reach it.
type JobManagerOptions struct {
	Options
	Advertise string   // the host or host:port by which others reach it; by default the listen address
	Join      []string // job managers of the cluster to join, of which one is enough; none to bootstrap or restart
	Keys      *cluster.Keys
	// SettingsVersion lets this job manager join with other shared settings than those that have a lower one.
	SettingsVersion uint
	// API creates the REST API of a Cluster, once per term in which this job manager leads.
	API func(*Cluster) http.Handler
}

// A JobManager is one replica of the cluster's control plane, as leader or follower.
type JobManager struct {
	opts           JobManagerOptions
	protocols      control.Versions
	port           *cluster.Port
	log            *cluster.Log
	state          *raftState
	stop           context.CancelFunc
	ctx            context.Context
	wg             sync.WaitGroup
	initialized    chan struct{} // closed when all fields above are set
	leaderLoopDone chan struct{} // closed when runLeaderLoop has returned

	removed  chan struct{}
	failed   chan error
	peerHTTP *http.Server // serves other nodes on the cluster port
	gossip   *gossip.Gossip
	peers    *peer.Server

	leadership atomic.Pointer[leadership] // nil unless this job manager leads
	standbys   standbys

	leadFailure atomic.Pointer[string] // why its last try to lead has failed; nil if that has succeeded

	directory addressDirectory
}

// leadership is what a job manager has while it leads.
type leadership struct {
	*Cluster
	api http.Handler
}

// StartJobManager starts a job manager, which joins a cluster or bootstraps one.
func StartJobManager(ctx context.Context, o JobManagerOptions) (j *JobManager, err error) {
	if o.Options, err = o.Options.withDefaults(); err != nil {
		return nil, err
	}
	o.Secret, o.ClusterSecrets = o.Keys.Secret(), o.Keys.Secrets
	if _, err := o.marshalSharedConfig(); err != nil { // called because it makes the folders absolute
		return nil, err
	}
	o.disks = watchDisks(o.Log, o.Dir)
	j = &JobManager{opts: o, protocols: supportedProtocols(o.protocols)}
	j.state = newRaftState(j.protocols.Most)
	j.initialized, j.leaderLoopDone, j.removed, j.failed = make(chan struct{}), make(chan struct{}), make(chan struct{}), make(chan error, 1)
	j.ctx, j.stop = context.WithCancel(context.Background())
	started := j // "return nil, err" overwrites j before the deferred Close
	defer func() {
		if err != nil {
			err = errors.Join(err, started.Close())
		}
	}()
	if j.port, err = cluster.OpenPort(cluster.PortOptions{Flag: "task-managers", Listen: o.TaskManagers, Advertise: o.Advertise, Keys: o.Keys, Log: o.Log, Refused: j.reportRefusal}); err != nil {
		return nil, err
	}
	j.peers = j.newPeers()
	// The replica stays isolated until connectToPeers has compared the settings. The election timeout is a fraction of
	// the lease, so that task managers can find a new leader before they stop their subtasks.
	log := cluster.LogOptions{Dir: filepath.Join(o.Dir, "raft"), Port: j.port, ElectionAfter: max(o.Lease/8, 500*time.Millisecond), Logger: o.Log, Isolated: true}
	log.WriteFailed = func(err error) { o.disks.Failed(log.Dir, err) }
	log.Join = func() (string, error) { return j.joinOrBootstrap(ctx) }
	if j.log, err = cluster.OpenReplica(log, j.state.machines); err != nil {
		return nil, err
	}
	if all, err := j.log.Voters(); err != nil || len(all) == 0 && len(o.Join) == 0 {
		return nil, errors.Join(err, fmt.Errorf("the job manager in %s has not been let into its cluster yet: say --join and the address of one that is", o.Dir))
	}
	j.directory.setLocation(o.Secrets, o.Checkpoints, j.log.Self().Cluster)
	j.gossip, err = gossip.Start(gossip.Options{Port: j.port, Keys: o.Keys, JobManager: true, Seeds: j.seeds,
		Disks: o.disks})
	if err != nil {
		return nil, err
	}
	close(j.initialized)
	j.peerHTTP = conns.HTTP(j.peers)
	j.wg.Go(func() { _ = j.peerHTTP.Serve(j.port.Take(apiKind)) }) // until it is closed
	j.wg.Go(func() { acceptTaskManagers(j.port, j.acceptTaskManager) })
	j.wg.Go(j.connectToPeers)
	j.wg.Go(func() { j.directory.publish(j.ctx, j.log.Self().Node, j.Address()) })
	j.wg.Go(func() { j.directory.watch(j.ctx, j.log.Leader) })
	j.wg.Go(j.publishJobManagers)
	j.wg.Go(j.runLevelRaiser)
	j.wg.Go(j.abstainWhileSick)
	j.wg.Go(j.uploadExecutables)
	j.wg.Go(func() {
		defer close(j.leaderLoopDone)
		j.runLeaderLoop()
	})
	return j, nil
}

// RecoverJobManager makes the job manager whose data is in dir the only member of its cluster. It is for a cluster that
// has lost its majority permanently. The job manager leads at its next start.
func RecoverJobManager(dir string) error {
	return cluster.Recover(filepath.Join(dir, "raft"), newRaftState(control.Speaks().Most).machines)
}

// Address is where the other processes of the cluster reach this one.
func (j *JobManager) Address() string { return j.port.Address() }

// Leads returns the Cluster while this job manager leads, and otherwise nil.
func (j *JobManager) Leads() *Cluster {
	o := j.leadership.Load()
	if o != nil {
		return o.Cluster
	}
	return nil
}

// Jobs returns the cluster's jobs while this job manager leads, and otherwise nil.
func (j *JobManager) Jobs() *jobmanager.Manager {
	c := j.Leads()
	if c != nil {
		return c.Jobs
	}
	return nil
}

// Leader returns the address of the job manager that leads, "" while none is known.
func (j *JobManager) Leader() string { return j.log.Leader() }

// Removed is closed when the others have removed this job manager.
func (j *JobManager) Removed() <-chan struct{} { return j.removed }

// Failed delivers the reason why this job manager cannot continue in its cluster. The caller must then close it.
func (j *JobManager) Failed() <-chan error { return j.failed }

// fail reports a fatal error through Failed. It drops the error if an earlier one has not been received yet.
func (j *JobManager) fail(err error) {
	select {
	case j.failed <- err:
		j.opts.Log.Error("this job manager cannot go on", "err", err)
	default:
	}
}

// otherAddresses returns the addresses of all job managers but this one.
func (j *JobManager) otherAddresses() []string {
	all, err := j.log.Voters()
	if err != nil {
		return nil
	}
	return j.withoutSelf(addresses(all))
}

func addresses(all []cluster.Voter) (out []string) {
	for _, v := range all {
		if v.Address != "" {
			out = append(out, v.Address)
		}
	}
	return out
}

// Alone reports whether this is the only job manager, so that jobs stop when it does.
func (j *JobManager) Alone() bool { return len(j.otherAddresses()) == 0 }

// acceptTaskManager lets a task manager join, or redirects it to the leader.
func (j *JobManager) acceptTaskManager(c net.Conn) {
	o := j.leadership.Load()
	if o != nil {
		o.members.Take(c)
		return
	}
	_ = remote.Refer(c, j.log.Leader()) // if this fails, the task manager connects again
}

// leaderPollInterval is how often leadership is checked, in addition to Raft's notifications.
const leaderPollInterval = 100 * time.Millisecond

// runLeaderLoop builds a Cluster when this job manager is elected, and closes it when the term ends. It returns when
// the job manager is closed, is removed from the cluster, or cannot apply the log.
func (j *JobManager) runLeaderLoop() {
	var c *Cluster
	resumed := make(chan struct{}, 8)
	stepDown := func() {
		if c != nil {
			j.leadership.Store(nil)
			if err := c.Close(); err != nil {
				j.opts.Log.Warn("leaving the office", "err", err)
			}
			c = nil
		}
	}
	defer stepDown()
	tick := time.NewTimer(leaderPollInterval)
	defer tick.Stop()
	// A new job manager is missing from its own log until its admission has been replicated. So absence means removal
	// only after it has been a member.
	for wasMember := false; j.ctx.Err() == nil; {
		if all, err := j.log.Voters(); err == nil {
			isMember := slices.ContainsFunc(all, func(v cluster.Voter) bool { return v.Node == j.log.Self().Node })
			if wasMember && !isMember {
				stepDown()
				close(j.removed)
				return
			}
			wasMember = wasMember || isMember
		}
		term, leads := j.log.Leads()
		if c != nil && (!leads || uint64(c.Jobs.Term()) != term) {
			j.opts.Log.Warn("this job manager does not lead any more", "term", c.Jobs.Term())
			stepDown()
		}
		if err := j.state.machines.Err(); err != nil {
			j.fail(err)
			return
		}
		if c == nil && leads {
			c = j.becomeLeader()
			if c != nil {
				// Resume may block, and this loop must keep watching the term. Closing the Cluster ends it.
				go func(jobs *jobmanager.Manager) {
					jobs.Resume()
					resumed <- struct{}{}
				}(c.Jobs)
			}
		}
		if c != nil && j.leadership.Load() == nil && c.Jobs.Leads() {
			c.startScheduling()
			j.leadership.Store(&leadership{c, j.opts.API(c)})
		}
		tick.Reset(leaderPollInterval)
		// Raft notifies a leader when its term ends, so an established leader polls less often.
		if j.leadership.Load() != nil {
			tick.Reset(clock.InStep(clock.Wall(), announceInterval))
		}
		select {
		case <-resumed:
		case <-j.log.LeaderChanges():
		case <-tick.C:
		case <-j.ctx.Done():
		}
	}
}

// becomeLeader builds the Cluster for the term that this job manager has won. It returns nil if that fails, and the
// caller tries again.
func (j *JobManager) becomeLeader() *Cluster {
	ctx, cancel := context.WithTimeout(j.ctx, 10*time.Second)
	defer cancel()
	if err := j.log.Lead(ctx); err != nil { // waits until all earlier entries are applied
		return nil
	}
	if err := j.log.Admit(j.log.Self().Node, j.Address()); err != nil { // its address may have changed
		j.opts.Log.Warn("the others are not told where this job manager is", "err", err)
	}
	// A single job manager raises the log's protocol level at once, so that no request has to wait for it.
	if j.Alone() {
		if err := j.raiseLevel(); err != nil {
			return nil
		}
	}
	c := newCluster(j.opts.Options)
	c.gossip, c.otherSearchers = j.gossip, j.otherSearchers
	if err := c.buildLeader(ctx, j.state, j.log, j.otherAddresses); err != nil {
		j.leadFailure.Store(new(j.opts.Secrets.Hide(err.Error())))
		j.opts.Log.Error("this job manager was elected and cannot lead", "err", errors.Join(err, c.Close()))
		_ = clock.Sleep(j.ctx, clock.Wall(), time.Second) // backs off before the next try
		return nil
	}
	j.leadFailure.Store(nil)
	j.opts.Log.Info("this job manager leads", "term", c.Jobs.Term())
	return c
}

// Close stops this job manager, and transfers leadership if there are others. If there are none, jobs continue until
// the leases of their task managers expire, and the next start resumes them.
func (j *JobManager) Close() error {
	var errs []error
	c := j.Leads()
	if j.log != nil && c != nil && !j.Alone() {
		c.monitor.StopTrends() // which saves them for the next leader
		if err := j.log.Resign(); err != nil {
			j.opts.Log.Warn("no other job manager took over at once", "err", err)
		}
	}
	j.stop()
	j.opts.disks.Close()
	if j.peerHTTP != nil {
		<-j.leaderLoopDone // the Cluster is closed before the log and the port that it uses
		errs = append(errs, j.peerHTTP.Close())
	}
	if j.gossip != nil {
		errs = append(errs, j.gossip.Close())
	}
	if j.log != nil {
		errs = append(errs, j.log.Close())
	}
	if j.port != nil {
		errs = append(errs, j.port.Close())
	}
	j.wg.Wait()
	return errors.Join(errs...)
}
