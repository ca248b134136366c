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

// A job manager with an empty folder joins a cluster or begins one. The folder may be empty because it was lost, and
// two clusters with one checkpoint store would run the same pipelines. So none begins where another may be at work.

const (
	// bootstrapKind is what a port takes while its job manager has no log yet.
	bootstrapKind = "new"
	// jobManagersKey is the object that has the addresses of all job managers, a line each.
	jobManagersKey = "cluster/jobmanagers"

	requestTimeout    = 5 * time.Second // for a job manager or the store, of which no answer is needed
	joinRetryInterval = 200 * time.Millisecond
)

// joinOrBootstrap is cluster.LogOptions.Join.
func (j *JobManager) joinOrBootstrap(ctx context.Context) (cluster string, err error) {
	l := j.port.Take(bootstrapKind)
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	join := j.opts.Join
	if len(join) > 0 && join[0] != j.Address() { // who is first in the list that all have begins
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

// describeReachable returns what those at the addresses say that belong to a cluster.
func (j *JobManager) describeReachable(ctx context.Context, addresses []string) map[string]peerInfo {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answers, _ := j.describeAll(ctx, addresses) // one that does not answer is not known to belong to any
	return answers
}

// describeAll returns the answers of the job managers at the addresses, and why others gave none.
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

// allBootstrapping reports whether all at the addresses say that they have no log either.
func (j *JobManager) allBootstrapping(ctx context.Context, addresses []string) bool {
	return !slices.ContainsFunc(addresses, func(address string) bool {
		c, err := j.port.Dial(ctx, address, bootstrapKind)
		if err == nil {
			c.Close()
		}
		return err != nil
	})
}

// isStoreUnused reports whether the checkpoint store says that no cluster has had it.
func (j *JobManager) isStoreUnused(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return errors.Is(j.withStore(ctx, func(s objstore.Store) error {
		_, err := s.Stat(ctx, markerKey)
		return err
	}), objstore.ErrNotFound)
}

// checkNoLiveCluster refuses to begin a cluster if a job manager that the checkpoint store names has that still.
func (j *JobManager) checkNoLiveCluster(ctx context.Context) error {
	storeCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var lines []byte
	_ = j.withStore(storeCtx, func(s objstore.Store) error { // a store that is away stops no start: it is waited for later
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
	return ctx.Err() // an interrupted start has not waited for their answers
}

// publishJobManagers keeps sharedManagers up to date while this job manager leads.
func (j *JobManager) publishJobManagers() {
	for published := ""; clock.Rest(j.ctx, announceInterval) == nil; {
		all, err := j.log.Voters()
		if j.Leads() == nil || err != nil {
			published = ""
			continue
		}
		lines := strings.Join(addresses(all), "\n") + "\n"
		if lines != published && j.withStore(j.ctx, func(s objstore.Store) error { return s.Put(j.ctx, jobManagersKey, strings.NewReader(lines), -1) }) == nil {
			published = lines // else its checkpoints say what is wrong with the store
		}
	}
}

// joinTimeout is how long those who are to be joined may be starting still.
const joinTimeout = time.Minute

// negotiateJoin asks the cluster that is to be joined who it is, and refuses to join one that would
// not go on in the same way when this job manager led it.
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
		if ctx.Err() == nil || err == nil {
			err = roundErr
		}
		if isRefused(err) || clock.Sleep(ctx, clock.Wall(), joinRetryInterval) != nil {
			return "", fmt.Errorf("no job manager that --join names lets this one in; to begin a cluster, leave --join out, or put %s first there: %w", j.Address(), err)
		}
	}
}

func isRefused(err error) bool {
	return errors.As(err, new(*cluster.RefusedError))
}

// checkCompatible says why a job manager with an empty folder cannot join the one at an address.
func (j *JobManager) checkCompatible(address string, theirs peerInfo) error {
	o := &j.opts
	skew := remote.ClocksApart(theirs.Now, clock.Wall().Now())
	switch {
	case skew != "":
		return fmt.Errorf("the clock of the job manager at %s is %s the one here: set both by the same time server (NTP)", address, skew)
	case j.checkProtocols(address, theirs) != nil:
		return j.checkProtocols(address, theirs)
	case theirs.Members[j.Address()] != "": // it would vote in that one's name, without what that one has promised
		return fmt.Errorf("%s is the address of job manager %s, but the folder %s is empty: give it its folder; if that is lost, say weir nodes remove %[2]s and start it again", j.Address(), theirs.Members[j.Address()], o.Dir)
	}
	return j.configuredInfo().conflict(address, theirs)
}
