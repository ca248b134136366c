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
	// newKind is what a port takes while its job manager has no log yet.
	newKind = "new"
	// sharedManagers is the object that has the addresses of all job managers, a line each.
	sharedManagers = "cluster/jobmanagers"

	askWithin  = 5 * time.Second // for a job manager or the store, of which no answer is needed
	enterEvery = 200 * time.Millisecond
)

// enter is cluster.LogOptions.Join.
func (j *JobManager) enter(ctx context.Context) (cluster string, err error) {
	l := j.port.Take(newKind)
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	join := j.opts.Join
	if len(join) > 0 && join[0] != j.Address() { // who is first in the list that all have begins
		return j.agree(ctx)
	}
	others := j.without(j.opts.Join)
	soon, cancel := context.WithTimeout(ctx, joinWithin)
	defer cancel()
	for said := false; len(others) > 0; said = true {
		if len(j.members(soon, others)) > 0 {
			return j.agree(ctx)
		}
		if j.unused(soon) || j.allNew(soon, others) {
			break
		}
		why := fmt.Errorf("the folder %s is empty, but a cluster may have its checkpoints in %s, and %s do not answer: start them; to begin a new cluster without them, leave --join out",
			j.opts.Dir, objstore.Redact(j.opts.Checkpoints), strings.Join(others, ", "))
		if !said {
			j.opts.Log.Warn("this job manager waits for the others", "reason", why)
		}
		if clock.Sleep(soon, clock.Wall(), enterEvery) != nil {
			return "", why
		}
	}
	return "", j.rival(ctx)
}

// without returns the addresses that are not this job manager's.
func (j *JobManager) without(all []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(a string) bool { return a == j.Address() })
}

// members returns what those at the addresses say that belong to a cluster.
func (j *JobManager) members(ctx context.Context, addresses []string) map[string]agreement {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	said, _ := j.askAll(ctx, addresses) // one that does not answer is not known to belong to any
	return said
}

// askAll returns the answers of the job managers at the addresses, and why others gave none.
func (j *JobManager) askAll(ctx context.Context, addresses []string) (_ map[string]agreement, unanswered error) {
	var asked sync.WaitGroup
	var mu sync.Mutex
	said := map[string]agreement{}
	for _, address := range addresses {
		asked.Go(func() {
			var theirs agreement
			err := j.peers.Describe(ctx, address, &theirs)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				said[address] = theirs
			}
			unanswered = errors.Join(unanswered, err)
		})
	}
	asked.Wait()
	return said, unanswered
}

// allNew reports whether all at the addresses say that they have no log either.
func (j *JobManager) allNew(ctx context.Context, addresses []string) bool {
	return !slices.ContainsFunc(addresses, func(address string) bool {
		c, err := j.port.Dial(ctx, address, newKind)
		if err == nil {
			c.Close()
		}
		return err != nil
	})
}

// unused reports whether the checkpoint store says that no cluster has had it.
func (j *JobManager) unused(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	return errors.Is(j.withStore(ctx, func(s objstore.Store) error {
		_, err := s.Stat(ctx, sharedMark)
		return err
	}), objstore.ErrNotFound)
}

// rival refuses to begin a cluster if a job manager that the checkpoint store names has that still.
func (j *JobManager) rival(ctx context.Context) error {
	soon, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	var lines []byte
	_ = j.withStore(soon, func(s objstore.Store) error { // a store that is away stops no start: it is waited for later
		r, _, err := s.Get(soon, sharedManagers)
		if err != nil {
			return err
		}
		defer r.Close()
		lines, err = io.ReadAll(io.LimitReader(r, 64<<10))
		return err
	})
	said := j.members(ctx, j.without(strings.Fields(string(lines))))
	for _, address := range slices.Sorted(maps.Keys(said)) {
		if said[address].Checkpoints == j.opts.Checkpoints {
			return fmt.Errorf("the folder %s is empty, and the cluster of the job manager at %s has its checkpoints in %s: say --join %[2]s, or give a new cluster other --checkpoints",
				j.opts.Dir, address, objstore.Redact(j.opts.Checkpoints))
		}
	}
	return ctx.Err() // an interrupted start has not waited for their answers
}

// noteManagers keeps sharedManagers up to date while this job manager leads.
func (j *JobManager) noteManagers() {
	for noted := ""; clock.Rest(j.ctx, announceEvery) == nil; {
		all, err := j.log.Voters()
		if j.Leads() == nil || err != nil {
			noted = ""
			continue
		}
		lines := strings.Join(addresses(all), "\n") + "\n"
		if lines != noted && j.withStore(j.ctx, func(s objstore.Store) error { return s.Put(j.ctx, sharedManagers, strings.NewReader(lines), -1) }) == nil {
			noted = lines // else its checkpoints say what is wrong with the store
		}
	}
}

// joinWithin is how long those who are to be joined may be starting still.
const joinWithin = time.Minute

// agree asks the cluster that is to be joined who it is, and refuses to join one that would
// not go on in the same way when this job manager led it.
func (j *JobManager) agree(ctx context.Context) (cluster string, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinWithin)
	defer cancel()
	var theirs agreement
	for {
		var errs []error
		for _, address := range j.opts.Join {
			no := j.peers.Describe(ctx, address, &theirs)
			if no == nil {
				if err = j.differs(address, theirs); err == nil {
					err = j.sharesStore(ctx, address)
				}
				if err != nil {
					j.tell(cmp.Or(theirs.Leader, address), err)
				}
				return theirs.Cluster, err
			}
			errs = append(errs, no)
		}
		now := errors.Join(errs...)
		if ctx.Err() == nil || err == nil {
			err = now
		}
		if refused(err) || clock.Sleep(ctx, clock.Wall(), enterEvery) != nil {
			return "", fmt.Errorf("no job manager that --join names lets this one in; to begin a cluster, leave --join out, or put %s first there: %w", j.Address(), err)
		}
	}
}

func refused(err error) bool {
	return errors.As(err, new(*cluster.RefusedError))
}

// differs says why a job manager with an empty folder cannot join the one at an address.
func (j *JobManager) differs(address string, theirs agreement) error {
	o := &j.opts
	apart := remote.ClocksApart(theirs.Now, clock.Wall().Now())
	switch {
	case apart != "":
		return fmt.Errorf("the clock of the job manager at %s is %s the one here: set both by the same time server (NTP)", address, apart)
	case j.meets(address, theirs) != nil:
		return j.meets(address, theirs)
	case theirs.Members[j.Address()] != "": // it would vote in that one's name, without what that one has promised
		return fmt.Errorf("%s is the address of job manager %s, but the folder %s is empty: give it its folder; if that is lost, say weir nodes remove %[2]s and start it again", j.Address(), theirs.Members[j.Address()], o.Dir)
	}
	return j.settings().conflict(address, theirs)
}
