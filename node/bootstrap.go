package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/objstore"
)

// This file decides what a job manager with an empty data folder does: it joins an existing cluster, or it bootstraps a
// new one. The folder may be empty because its disk was lost, and two clusters on one checkpoint store would run the
// same pipelines twice. So a job manager must not bootstrap while another cluster may be using the store.
//
//  1. If --join starts with another address, it joins. All job managers may be given the same list, and only the first
//     one in it may bootstrap.
//  2. If another job manager in the list belongs to a cluster, it joins.
//  3. Otherwise it waits until it knows that no cluster has used the store, or that all the others have empty folders
//     too. It fails after joinTimeout. It skips this step if --join names no others.
//  4. It bootstraps, unless a job manager that is listed in the store answers and still uses that store.
//
// Before it joins, it checks that it could lead that cluster: the clocks, protocol versions, settings and checkpoint
// store must match.

const (
	// bootstrapKind is a kind of connection that the port accepts only while its job manager has no Raft log.
	bootstrapKind = "new"
	// jobManagersKey is the object in the checkpoint store with the addresses of all job managers, one per line.
	jobManagersKey = "cluster/jobmanagers"

	requestTimeout    = 5 * time.Second // for a request to a job manager or the store that may stay unanswered
	joinRetryInterval = 200 * time.Millisecond
)

// joinOrBootstrap implements cluster.LogOptions.Join. It returns the id of the cluster to join, or "" to bootstrap a
// new one.
func (j *JobManager) joinOrBootstrap(ctx context.Context) (cluster string, err error) {
	// Accepting these connections tells other job managers that this one has no log. See allBootstrapping.
	l := j.port.Take(bootstrapKind)
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	join := j.opts.Join
	if len(join) > 0 && join[0] != j.Address() { // only the first in the list may bootstrap
		return j.negotiateJoin(ctx)
	}
	others := j.withoutSelf(j.opts.Join)
	joinCtx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	for warned := false; len(others) > 0; warned = true {
		if len(j.describeReachable(joinCtx, others)) > 0 {
			return j.negotiateJoin(ctx)
		}
		if j.isStoreUnused(joinCtx) || j.allBootstrapping(joinCtx, others) {
			break
		}
		why := fmt.Errorf("the folder %s is empty, but a cluster may have its checkpoints in %s, and %s do not answer: start them; to begin a new cluster without them, leave --join out",
			j.opts.Dir, objstore.Redact(j.opts.Checkpoints), strings.Join(others, ", "))
		if !warned {
			j.opts.Log.Warn("this job manager waits for the others", "reason", why)
		}
		if clock.Sleep(joinCtx, clock.Wall(), joinRetryInterval) != nil {
			return "", why
		}
	}
	return "", j.checkNoLiveCluster(ctx)
}

// withoutSelf returns the addresses that are not this job manager's.
func (j *JobManager) withoutSelf(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(a string) bool { return a == j.Address() })
}

// describeReachable returns the descriptions of the job managers at the addresses that belong to a cluster.
func (j *JobManager) describeReachable(ctx context.Context, addresses []string) map[string]peerInfo {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answers, _ := j.describeAll(ctx, addresses) // one that does not answer is not known to belong to a cluster
	return answers
}

// describeAll asks the job managers at the addresses concurrently to describe themselves. It returns the answers by
// address, and the errors of the other requests.
func (j *JobManager) describeAll(ctx context.Context, addresses []string) (_ map[string]peerInfo, unanswered error) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	answers := map[string]peerInfo{}
	for _, address := range addresses {
		wg.Go(func() {
			var theirs peerInfo
			err := j.peers.Describe(ctx, address, &theirs)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				answers[address] = theirs
			}
			unanswered = errors.Join(unanswered, err)
		})
	}
	wg.Wait()
	return answers, unanswered
}

// allBootstrapping reports whether all job managers at the addresses are reachable and have no Raft log either.
func (j *JobManager) allBootstrapping(ctx context.Context, addresses []string) bool {
	return !slices.ContainsFunc(addresses, func(address string) bool {
		c, err := j.port.Dial(ctx, address, bootstrapKind)
		if err == nil {
			c.Close()
		}
		return err != nil
	})
}

// isStoreUnused reports whether it is certain that no distributed cluster has used the checkpoint store. It returns
// false if the store fails.
func (j *JobManager) isStoreUnused(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return errors.Is(j.withStore(ctx, func(s objstore.Store) error {
		_, err := s.Stat(ctx, markerKey)
		return err
	}), objstore.ErrNotFound)
}

// checkNoLiveCluster returns an error if a job manager that is listed in the checkpoint store still uses that store.
func (j *JobManager) checkNoLiveCluster(ctx context.Context) error {
	storeCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var lines []byte
	// An unavailable store does not prevent the start. The job manager waits for it later.
	_ = j.withStore(storeCtx, func(s objstore.Store) error {
		r, _, err := s.Get(storeCtx, jobManagersKey)
		if err != nil {
			return err
		}
		defer r.Close()
		lines, err = io.ReadAll(io.LimitReader(r, 64<<10))
		return err
	})
	answers := j.describeReachable(ctx, j.withoutSelf(strings.Fields(string(lines))))
	for _, address := range slices.Sorted(maps.Keys(answers)) {
		if answers[address].Checkpoints == j.opts.Checkpoints {
			return fmt.Errorf("the folder %s is empty, and the cluster of the job manager at %s has its checkpoints in %s: say --join %[2]s, or give a new cluster other --checkpoints",
				j.opts.Dir, address, objstore.Redact(j.opts.Checkpoints))
		}
	}
	return ctx.Err() // an interrupted check has not waited for the answers, so it proves nothing
}

// publishJobManagers keeps the object jobManagersKey up to date while this job manager leads.
func (j *JobManager) publishJobManagers() {
	for published := ""; clock.Rest(j.ctx, announceInterval) == nil; {
		all, err := j.log.Voters()
		if j.Leads() == nil || err != nil {
			published = "" // another leader may overwrite the object
			continue
		}
		lines := strings.Join(addresses(all), "\n") + "\n"
		if lines != published && j.withStore(j.ctx, func(s objstore.Store) error { return s.Put(j.ctx, jobManagersKey, strings.NewReader(lines), -1) }) == nil {
			published = lines // a failed write is retried, and checkpoints report what is wrong with the store
		}
	}
}

// joinTimeout is how long a new job manager waits for the ones in --join, which may still be starting.
const joinTimeout = time.Minute

// negotiateJoin returns the id of the cluster that --join names. It returns an error if that cluster would behave
// differently with this job manager as its leader.
func (j *JobManager) negotiateJoin(ctx context.Context) (cluster string, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	var theirs peerInfo
	for {
		var errs []error
		for _, address := range j.opts.Join {
			describeErr := j.peers.Describe(ctx, address, &theirs)
			if describeErr == nil {
				if err = j.checkCompatible(address, theirs); err == nil {
					err = j.checkSharedStore(ctx, address)
				}
				if err != nil {
					j.reportOwnRefusal(cmp.Or(theirs.Leader, address), err)
				}
				return theirs.Cluster, err
			}
			errs = append(errs, describeErr)
		}
		roundErr := errors.Join(errs...)
		// After the timeout, the errors of the previous round say more than "deadline exceeded".
		if ctx.Err() == nil || err == nil {
			err = roundErr
		}
		if isRefused(err) || clock.Sleep(ctx, clock.Wall(), joinRetryInterval) != nil {
			return "", fmt.Errorf("no job manager that --join names lets this one in; to begin a cluster, leave --join out, or put %s first there: %w", j.Address(), err)
		}
	}
}

// isRefused reports whether another node has rejected a connection, as opposed to being unreachable.
func isRefused(err error) bool {
	return errors.As(err, new(*cluster.RefusedError))
}

// checkCompatible returns why a job manager with an empty folder cannot join the one at an address, or nil.
func (j *JobManager) checkCompatible(address string, theirs peerInfo) error {
	o := &j.opts
	skew := remote.ClocksApart(theirs.Now, clock.Wall().Now())
	switch {
	case skew != "":
		return fmt.Errorf("the clock of the job manager at %s is %s the one here: set both by the same time server (NTP)", address, skew)
	case j.checkProtocols(address, theirs) != nil:
		return j.checkProtocols(address, theirs)
	// It would vote in the name of that member, without the Raft state that records its earlier votes and entries.
	case theirs.Members[j.Address()] != "":
		return fmt.Errorf("%s is the address of job manager %s, but the folder %s is empty: give it its folder; if that is lost, say weir nodes remove %[2]s and start it again", j.Address(), theirs.Members[j.Address()], o.Dir)
	}
	return j.configuredInfo().conflict(address, theirs)
}
