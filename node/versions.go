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

// Processes of one cluster may be neighbouring builds of weir: docs/rfc/20261223-rolling-upgrade.md.

// supportedProtocols returns what a process says that it speaks: told, if a test told it something.
func supportedProtocols(override control.Versions) control.Versions {
	var env control.Versions
	env.Least, env.Most = failpoint.Speaks()
	return cmp.Or(override, env, control.Speaks())
}

// checkProtocols refuses to be in one cluster with the job manager that said theirs.
func (j *JobManager) checkProtocols(address string, theirs peerInfo) error {
	if err := j.protocols.Meet("this job manager", "the one at "+address, theirs.Speaks.OrFirst()); err != nil {
		return err
	}
	return checkLogLevel("this job manager", j.protocols, theirs.Level)
}

// checkLogLevel refuses a job manager that would not understand the log.
func checkLogLevel(who string, v control.Versions, level int) error {
	if v.Most < level {
		return fmt.Errorf("%s knows the cluster's log up to version %d, and it may have entries of version %d by now: start the newer weir there that the others run", who, v.Most, level)
	}
	return nil
}

// reportOwnRefusal lets users see, through the leader at an address, why this job manager cannot join. It reports whether that has
// worked; the log here has the reason in any case.
func (j *JobManager) reportOwnRefusal(address string, why error) bool {
	ctx, cancel := context.WithTimeout(j.ctx, requestTimeout)
	defer cancel()
	return j.peers.Report(ctx, address, jobmanager.Refusal{Name: j.Address(), Reason: why.Error()}) == nil
}

// runLevelRaiser lets the log have what is new as soon as every job manager knows it.
func (j *JobManager) runLevelRaiser() {
	for clock.Rest(j.ctx, announceInterval) == nil {
		if j.Leads() != nil && j.state.level.Now() < j.protocols.Most {
			_ = j.raiseLevel() // one that does not answer may come back as an older weir
		}
	}
}

func (j *JobManager) raiseLevel() error {
	j.standbys.mu.Lock() // nobody is let in meanwhile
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
		to = min(to, theirs.Speaks.OrFirst().Most)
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

// uploadExecutables shares what this job manager kept for the jobs that it took when it was older.
func (j *JobManager) uploadExecutables() {
	err := j.withStore(j.ctx, func(s objstore.Store) error { return packs.ShareWeirs(j.ctx, s, j.opts.pluginDir()) })
	if err != nil && j.ctx.Err() == nil {
		j.opts.Log.Warn("jobs that an older weir runs may find no task manager that has it", "err", err)
	}
}
