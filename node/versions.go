package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/packs"
)

// This file is the job manager's part of rolling upgrades, during which the nodes of a cluster run neighbouring
// releases. docs/rfc/20261223-rolling-upgrade.md has the design.
//
// Each binary supports a range of protocol versions. The Raft log has a level, which is the newest version whose
// entries it may contain. Every job manager must understand that level, and two rules ensure it:
//   - The leader raises the level only to a version that every member has reported. It never lowers it.
//   - A job manager whose newest version is below the level is not admitted.
//
// Both rules run under the same lock, so no older job manager is admitted while the level is being raised.

// supportedProtocols returns the protocol versions that this process announces. Tests replace them through override or
// a failpoint.
func supportedProtocols(override control.Versions) control.Versions {
	var env control.Versions
	env.Least, env.Most = failpoint.Speaks()
	return cmp.Or(override, env, control.Speaks())
}

// checkProtocols returns an error if this job manager cannot work with the one at an address, or cannot read its log.
func (j *JobManager) checkProtocols(address string, theirs peerInfo) error {
	if err := j.protocols.Meet("this job manager", "the one at "+address, theirs.Speaks); err != nil {
		return err
	}
	return checkLogLevel("this job manager", j.protocols, theirs.Level)
}

// checkLogLevel returns an error if a job manager with the versions v would not understand a log at some level.
func checkLogLevel(who string, v control.Versions, level int) error {
	if v.Most < level {
		return fmt.Errorf("%s knows the cluster's log up to version %d, and it may have entries of version %d by now: start the newer weir there that the others run", who, v.Most, level)
	}
	return nil
}

// reportOwnRefusal tells the leader at an address why this job manager cannot join, so that users can see it there. It
// reports whether that has worked. The local log has the reason in any case.
func (j *JobManager) reportOwnRefusal(address string, why error) bool {
	ctx, cancel := context.WithTimeout(j.ctx, requestTimeout)
	defer cancel()
	return j.peers.Report(ctx, address, jobmanager.Refusal{Name: j.Address(), Reason: why.Error()}) == nil
}

// runLevelRaiser keeps trying to raise the log's level while this job manager leads and supports a newer one.
func (j *JobManager) runLevelRaiser() {
	for clock.Rest(j.ctx, announceInterval) == nil {
		if j.Leads() != nil && j.state.level.Now() < j.protocols.Most {
			_ = j.raiseLevel() // retried at the next tick
		}
	}
}

// raiseLevel raises the level to the newest version that all job managers support. It fails if one does not answer,
// because that one may come back with an older release.
func (j *JobManager) raiseLevel() error {
	j.standbys.mu.Lock() // blocks admit
	defer j.standbys.mu.Unlock()
	all, err := j.log.Voters()
	if err != nil {
		return err
	}
	to := j.protocols.Most
	for _, v := range all {
		if v.Node == j.log.Self().Node {
			continue
		}
		var theirs peerInfo
		if err := j.peers.Describe(j.ctx, v.Address, &theirs); err != nil {
			return err
		}
		to = min(to, theirs.Speaks.Most)
	}
	if to <= j.state.level.Now() {
		return nil
	}
	if _, err := j.log.Append(cluster.RaiseLevel(to)); err != nil {
		return err
	}
	j.opts.Log.Info("every job manager knows this version: the log may use it from now on", "version", to)
	return nil
}

// uploadExecutables copies the weir executables that this node has kept to the checkpoint store. The plugins of jobs
// that were submitted before an upgrade need the executable that they were built for.
func (j *JobManager) uploadExecutables() {
	err := j.withStore(j.ctx, func(s objstore.Store) error { return packs.ShareWeirs(j.ctx, s, j.opts.pluginDir()) })
	if err != nil && j.ctx.Err() == nil {
		j.opts.Log.Warn("jobs that an older weir runs may find no task manager that has it", "err", err)
	}
}
