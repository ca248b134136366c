package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/peer"
)

// This file manages the membership of the job managers' Raft group, and answers the requests that they send to each
// other. Package node/peer has the HTTP routes.
//
//	new job manager                 leader
//	announce: applies         ->    admit: adds it as a standby, which replicates the log without a vote
//	announce: has caught up   ->    admit: promotes it, if cluster.Votes says so
//
// Only a standby that has recently reported that it has caught up is promoted, so a new voter does not stall the
// quorum. Promotions keep the number of voters odd, so the second of two job managers stays a standby. A job manager of
// another cluster, or one that is too old for the log, is never admitted.

// apiKind is the kind of connection that a node requests at a job manager's cluster port to speak HTTP with it.
const apiKind = "api"

// newPeers returns the component that serves other nodes and calls other job managers.
func (j *JobManager) newPeers() *peer.Server {
	return peer.New(peer.JobManager{
		Address: j.Address(), MaxBodyBytes: MaxPackBytes, API: j.leadingAPI, Mark: j.putMarker, Admit: j.handleApplicant, Refused: j.recordRefusal,
		Dial:        func(ctx context.Context, address string) (net.Conn, error) { return j.port.Dial(ctx, address, apiKind) },
		Leader:      func() string { return j.log.Leader() }, // the log is opened later
		WhyNoLeader: j.whyNoLeader,
		Describe:    func() any { return j.describeSelf() },
		Search:      j.opts.searchNode().Do,
	})
}

// ServeHTTP serves a user's request, which it forwards unless this job manager leads.
func (j *JobManager) ServeHTTP(w http.ResponseWriter, r *http.Request) { j.peers.ServeUser(w, r) }

// leadingAPI returns the REST API after a majority has confirmed that this job manager still leads, and otherwise nil.
// left reports whether that leadership has ended since.
func (j *JobManager) leadingAPI() (h http.Handler, left func() bool) {
	o := j.leadership.Load()
	if o == nil || !failpoint.Off(failpoint.Verify) && (j.log.Verify() != nil || j.log.Term() != uint64(o.Jobs.Term())) {
		return nil, nil // another one may have been elected while this process was paused
	}
	return o.api, func() bool { return j.leadership.Load() != o }
}

// peerInfo is how a job manager describes itself to the others: its identity, versions and shared settings.
type peerInfo struct {
	Cluster     string            `json:"cluster"`
	Build       string            `json:"build"`
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	Lease       time.Duration     `json:"lease"`
	Now         time.Time         `json:"now,omitzero"`
	Leader      string            `json:"leader,omitempty"` // the address of the leader, if known

	Speaks control.Versions `json:"speaks,omitzero"` // the protocol versions that it supports
	Level  int              `json:"level,omitempty"` // the protocol level of its log

	Signers []string `json:"signers,omitempty"`
	Version string   `json:"version,omitempty"`

	Members map[string]string `json:"members,omitempty"` // names of job managers, by address

	Node            string `json:"id,omitempty"`
	Starting        bool   `json:"starting,omitempty"` // it is not in elections yet, and its settings may be wrong
	SettingsVersion uint   `json:"settings_version,omitempty"`
}

// configuredInfo returns the part of the peerInfo that comes from the options.
func (j *JobManager) configuredInfo() peerInfo {
	o := &j.opts
	return peerInfo{Build: o.Build, Checkpoints: o.Checkpoints, Settings: o.Settings, Lease: o.Lease, Speaks: j.protocols, Signers: o.Signers, Version: o.Version, SettingsVersion: o.SettingsVersion}
}

func (j *JobManager) describeSelf() peerInfo {
	a := j.configuredInfo()
	a.Cluster, a.Node, a.Starting = j.log.Self().Cluster, j.log.Self().Node, !j.log.Connected()
	a.Now, a.Leader, a.Level, a.Members = clock.Wall().Now(), j.log.Leader(), j.state.level.Now(), map[string]string{}
	all, _ := j.log.Voters() // none if the log is closed
	for _, v := range all {
		a.Members[v.Address] = v.Node
	}
	return a
}

// handleApplicant admits a job manager, or records for users why it was refused.
func (j *JobManager) handleApplicant(a peer.Applicant) error {
	if j.Leads() == nil {
		return peer.ErrFollower
	}
	err := j.admit(a)
	if err == nil {
		j.reportRefusal(a.Address, "") // clears an earlier refusal
	} else if !errors.Is(err, cluster.ErrNotLeader) {
		j.reportRefusal(a.Address, err.Error())
	}
	return err
}

// recordRefusal lets the leader show users a refusal that another job manager has reported.
func (j *JobManager) recordRefusal(who jobmanager.Refusal) error {
	c := j.Leads()
	if c == nil {
		return peer.ErrFollower
	}
	c.Jobs.Refused(who.Name, who.Reason)
	return nil
}

// reportRefusal lets users see why a node may not connect. A follower passes the reason to the leader.
func (j *JobManager) reportRefusal(name, reason string) {
	select {
	// The port is open, and may refuse a node, before the log exists.
	case <-j.initialized:
	default:
		return
	}
	c := j.Leads()
	if c != nil {
		c.Jobs.Refused(name, reason)
	} else if j.log.Leader() != "" {
		_ = j.peers.Report(j.ctx, j.log.Leader(), jobmanager.Refusal{Name: name, Reason: reason}) // best effort
	}
}

// standbys tracks the job managers that replicate the log without a vote.
type standbys struct {
	mu       sync.Mutex               // held during an admission, and while the level is raised
	lastSeen map[string]time.Duration // when each last reported that it has caught up, in monotonic time
}

// announceInterval is how often a job manager applies to the leader until it is a voter. The other membership loops
// poll at the same rate.
const announceInterval = time.Second

// admit adds a job manager as a standby, or updates its address. It then promotes the standbys that are due.
func (j *JobManager) admit(a peer.Applicant) error {
	s := &j.standbys
	s.mu.Lock()
	defer s.mu.Unlock()
	// The applicant may have reached an address that a member of its own cluster used to have.
	if a.Cluster != "" && a.Cluster != j.log.Self().Cluster {
		return fmt.Errorf("the job manager at %s has the folder of another cluster", a.Address)
	}
	if err := checkLogLevel("the job manager at "+a.Address, a.Speaks, j.state.level.Now()); err != nil {
		return err
	}
	if err := j.log.Admit(a.Node, a.Address); err != nil || !a.KeepsUp {
		return err
	}
	all, err := j.log.Voters()
	if err != nil {
		return err
	}
	if s.lastSeen == nil {
		s.lastSeen = map[string]time.Duration{}
	}
	now := clock.Wall().Monotonic()
	s.lastSeen[a.Node] = now
	// A standby that has missed five announcements may be down, and gets no vote.
	for _, v := range cluster.Votes(all, func(node string) bool { at, ok := s.lastSeen[node]; return ok && now-at < 5*announceInterval }) {
		if err := j.log.Promote(v.Node, v.Address); err != nil {
			return err
		}
		j.opts.Log.Info("a job manager votes", "id", v.Node, "address", v.Address)
	}
	return nil
}

// announce tells the leader this job manager's address at each start, and repeats that until it is a voter with that
// address. It fails the job manager if its protocol versions do not match the leader's.
func (j *JobManager) announce() {
	self, lastWarning, checked, announced := j.log.Self().Node, "", false, false
	for j.ctx.Err() == nil {
		all, err := j.log.Voters()
		isVoter := err == nil && slices.ContainsFunc(all, func(v cluster.Voter) bool { return v.Node == self && v.Address == j.Address() && !v.Standby })
		// Even a voter applies once after a restart, so that the leader checks its versions.
		if isVoter && (checked && announced || len(all) == 1 || j.Leads() != nil) {
			return
		}
		known := j.candidates()
		leader := j.log.Leader()
		if leader != "" {
			known = append([]string{leader}, known...)
			var theirs peerInfo
			if leader != j.Address() && !checked && j.peers.Describe(j.ctx, leader, &theirs) == nil {
				checked = true
				mismatch := j.checkProtocols(leader, theirs)
				if mismatch != nil {
					j.reportOwnRefusal(leader, mismatch)
					j.fail(mismatch)
					return
				}
			}
		}
		for _, address := range known {
			if address == j.Address() {
				continue
			}
			err = j.peers.Apply(j.ctx, address, peer.Applicant{Node: self, Address: j.Address(), KeepsUp: j.log.KeepsUp(), Speaks: j.protocols, Cluster: j.log.Self().Cluster})
			announced = err == nil
			if announced {
				break
			}
		}
		if err != nil && err.Error() != lastWarning && !isVoter && j.ctx.Err() == nil {
			lastWarning = err.Error()
			j.opts.Log.Warn("this job manager is not let into the cluster yet", "err", err)
		}
		_ = clock.Rest(j.ctx, announceInterval)
	}
}

// versionTimeout is how long JobManagers waits for the versions of the others.
const versionTimeout = time.Second

// JobManagers returns all job managers of the cluster, with the versions of those that answer.
func (j *JobManager) JobManagers() ([]cluster.Voter, error) {
	all, err := j.log.Voters()
	ctx, cancel := context.WithTimeout(j.ctx, versionTimeout)
	defer cancel()
	var wg sync.WaitGroup
	disks := j.gossip.Disks()
	for i := range all {
		all[i].Sick = disks[all[i].Address].Sick
		switch v := &all[i]; {
		case v.Address == j.Address():
			v.Version = j.opts.Version
		case !v.Missing:
			wg.Go(func() {
				var theirs peerInfo
				if j.peers.Describe(ctx, v.Address, &theirs) == nil {
					v.Version = theirs.Version
				}
			})
		}
	}
	wg.Wait()
	return all, err
}

// RemoveJobManager removes a job manager from the cluster, by its name or address. It works only on the leader, and
// only if a majority of the remaining job managers answers.
func (j *JobManager) RemoveJobManager(name string) error {
	all, err := j.log.Voters()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(v cluster.Voter) bool { return v.Node == name || v.Address == name && name != "" })
	if i < 0 {
		return api.Errorf(api.NotFound, "there is no job manager %q: weir nodes lists them", name)
	}
	if len(all) == 1 {
		return fmt.Errorf("%s is the only job manager of the cluster: stop its process instead", name)
	}
	if err := j.log.Remove(all[i].Node); err != nil {
		return err
	}
	// j.ctx cannot be used, because it ends if this job manager has removed itself.
	if err := j.directory.remove(context.Background(), all[i].Node); err != nil {
		j.opts.Log.Warn("the address of a removed job manager stays in the checkpoint store", "id", all[i].Node, "err", err)
	}
	return nil
}
