package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// DistanceOptions configures Distance. All fields are required.
type DistanceOptions struct {
	Weir        string                      // executable
	Job         func(query string) []string // command of a process that runs a Nexmark query, as the executable of a static pack does
	Queries     []string
	Events      int64
	Repeat      int                                                      // runs of each way, in turn
	StateBudget int64                                                    // bytes, of all processes together
	CPUs        int                                                      // of each of two processes; 0: all
	Alone       func(ctx context.Context, query string) (float64, error) // events per CPU second of the query in one process
	Tell        func(string)                                             // hears what is done
}

// DistanceResult tells what it costs that subtasks are in two processes.
type DistanceResult struct {
	Bench   string          `json:"bench"`
	Events  int64           `json:"events"`
	Repeat  int             `json:"repetitions"`
	CPUs    int             `json:"job_cpus"`
	Queries []QueryDistance `json:"queries"`
	Machine Machine         `json:"machine"`
	Commit  string          `json:"commit"`
}

// A QueryDistance has the events per CPU second, of all processes and all runs of each way together. The speed of a
// shared machine drifts by a quarter within a minute, so the best runs of two ways cannot be compared.
type QueryDistance struct {
	Query string  `json:"query"`
	Alone float64 `json:"one_process"`
	Unix  float64 `json:"unix_socket"`
	TCP   float64 `json:"tcp"`
}

// Distance runs Nexmark queries in one process, and with a subtask of each operator in either of two task managers.
func Distance(ctx context.Context, o DistanceOptions) (r DistanceResult, err error) {
	r = DistanceResult{Bench: "distance", Events: o.Events, Repeat: o.Repeat, CPUs: o.CPUs, Machine: ThisMachine(), Commit: Commit()}
	// A virtual machine may give memory that has been free for some seconds back to its host, and pay ten times as
	// much to touch it again. So one process rests for as long as it takes to start a cluster, or it alone had it cheap.
	var starting time.Duration
	alone := func(name string) (float64, error) {
		if err := clock.Sleep(ctx, clock.Wall(), starting); err != nil {
			return 0, err
		}
		return o.Alone(ctx, name)
	}
	for _, name := range o.Queries {
		q := QueryDistance{Query: name}
		ways := []struct {
			name string
			run  func() (float64, error)
			all  *float64
		}{
			{"in one process", func() (float64, error) { return alone(name) }, &q.Alone},
			{"in two processes over a unix socket", func() (float64, error) { return o.apart(ctx, name, true, &starting) }, &q.Unix},
			{"in two processes over TCP", func() (float64, error) { return o.apart(ctx, name, false, &starting) }, &q.TCP},
		}
		seconds := make([]float64, len(ways))
		for round := range o.Repeat {
			for turn := range ways {
				i := (round + turn) % len(ways) // each is the first in turn
				way := ways[i]
				perCPU, err := way.run()
				if err != nil {
					return r, fmt.Errorf("%s %s: %w", name, way.name, err)
				}
				seconds[i] += float64(o.Events) / perCPU
				*way.all = rate(o.Events*int64(round+1), seconds[i])
				o.Tell(fmt.Sprintf("%s %s: %.0f K events per CPU second", name, way.name, perCPU/1e3))
			}
		}
		r.Queries = append(r.Queries, q)
	}
	return r, nil
}

// apart returns the events per CPU second of a query in two task managers, and sets how long it took to start them.
func (o DistanceOptions) apart(ctx context.Context, query string, sockets bool, starting *time.Duration) (perCPU float64, err error) {
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	f := &processCluster{ctx: ctx, weir: o.Weir, dir: dir, size: clusterSize{managers: 1, workers: 2, slots: 1, tcp: !sockets, budget: o.StateBudget / 2, cpus: o.CPUs}}
	defer f.close()
	began := f.now()
	if err := f.start(8 * time.Second); err != nil {
		return 0, err
	}
	*starting = f.now().Sub(began)
	packed, err := f.wrap(query, o.Job(query))
	if err != nil {
		return 0, err
	}
	before, err := f.cpu()
	if err != nil {
		return 0, err
	}
	if err := f.command("run", "-d", "-p", "2", "--checkpoint-interval", "10s", "--param", fmt.Sprint("events=", o.Events), packed); err != nil {
		return 0, err
	}
	var j jobmanager.Info
	err = f.until("the query is answered", func() bool {
		_ = clock.Sleep(ctx, clock.Wall(), 250*time.Millisecond) // until looks at ctx. Answers cost CPU time too
		return f.get("/jobs/"+query, &j) == nil && (j.Phase == fsm.Finished || j.Phase == fsm.Failed)
	})
	if err == nil && j.Phase == fsm.Failed {
		err = errors.New(j.Reason)
	}
	if err != nil {
		return 0, err
	}
	after, err := f.cpu()
	return rate(o.Events, (after - before).Seconds()), err
}

// cpu returns what the processes of a processCluster have used, with those that they started.
func (f *processCluster) cpu() (sum time.Duration, err error) {
	ours := map[int]bool{}
	for _, p := range append(f.managers, f.workers...) {
		ours[p.cmd.Process.Pid] = true
	}
	stats, err := filepath.Glob("/proc/[0-9]*/stat") // by number, and parents have lower ones, but for a rare turn
	if err != nil {
		return 0, err
	}
	const ticks = 100 // a second
	for range 2 {
		sum = 0
		for _, path := range stats {
			text, err := os.ReadFile(path)
			if err != nil {
				continue // it is over
			}
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
			if err != nil || len(fields) < 15 {
				return 0, fmt.Errorf("bench: %s has %q", path, text)
			}
			if parent, _ := strconv.Atoi(fields[1]); ours[parent] { // 0 if it is none
				ours[pid] = true
			}
			for _, field := range fields[11:15] { // its own, and of children that are over
				if n, err := strconv.Atoi(field); ours[pid] && err == nil {
					sum += time.Duration(n) * time.Second / ticks
				}
			}
		}
	}
	return sum, nil
}
