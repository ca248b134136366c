package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// FleetOptions configures Fleet. Only Age, Latency and S3 may be zero.
type FleetOptions struct {
	Weir     string // the program that is measured
	Views    int
	Depth    int           // views in a chain
	Age      int           // entries that a log has before it is measured; 0: as the case has it
	Latency  time.Duration // added to each request
	Interval time.Duration // between checkpoints
	Duration time.Duration // of each measurement
	S3       string        // URL of a folder on the user's server; "": a server in this process
	Tell     func(string)  // hears what is done
}

// A FleetResult has the figures of one case.
type FleetResult struct {
	Bench    string  `json:"bench"`
	Case     string  `json:"case"`
	Views    int     `json:"views"`
	Age      int     `json:"age,omitempty"`
	Latency  float64 `json:"latency_s"`
	Interval float64 `json:"checkpoint_interval_s"`
	Duration float64 `json:"duration_s"`

	Figures  []FleetFigure   `json:"figures"`
	Requests []FleetRequests `json:"requests,omitempty"`

	Machine Machine `json:"machine"`
	Commit  string  `json:"commit"` // of the benchmark, which may measure another program
}

// A FleetFigure is one measured value.
type FleetFigure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit,omitempty"`
}

// FleetRequests has the requests for one kind of object.
type FleetRequests struct {
	Per    string                 `json:"per"`
	Object string                 `json:"object"`
	Counts map[meter.Kind]float64 `json:"counts"`
}

var fleetCases = map[string]func(*fleet) error{
	"chains": (*fleet).chains, "query": (*fleet).repeatedQuery, "partitions": (*fleet).partitions,
	"old-log": (*fleet).oldLog, "catch-up": (*fleet).catchUp, "start": (*fleet).startCost,
}

// FleetCases returns the names that Fleet accepts.
func FleetCases() []string { return slices.Sorted(maps.Keys(fleetCases)) }

// A fleet is a job manager, a task manager and a broker on a metered S3 bucket.
type fleet struct {
	*processCluster
	opts   FleetOptions
	bucket *bucket
	input  *fleetInput
	result *FleetResult
}

// Fleet runs one of FleetCases on a new cluster. It fails if a view or a query has a wrong result.
func Fleet(ctx context.Context, name string, o FleetOptions) (r FleetResult, err error) {
	r = FleetResult{
		Bench: "fleet", Case: name, Views: o.Views, Age: o.Age, Latency: o.Latency.Seconds(),
		Interval: o.Interval.Seconds(), Duration: o.Duration.Seconds(), Machine: ThisMachine(), Commit: Commit(),
	}
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	b, err := openBucket(ctx, o.S3)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, b.close(context.WithoutCancel(ctx))) }()
	// The user's settings could name another cluster or lake.
	env := slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, "WEIR_") })
	c := &processCluster{
		ctx: ctx, weir: o.Weir, dir: dir, env: append(env, b.env...),
		size: clusterSize{managers: 1, workers: 1, slots: o.Views},
	}
	defer c.close()
	broker, err := c.serve(`(?m)^(\S+:\d+)\n`,
		"broker", "--dir", filepath.Join(dir, "broker"), "--listen", "127.0.0.1:0", "--topic", "events:1")
	if err != nil {
		return r, err
	}
	c.flags = []string{"--kafka", broker, "--lake", b.url("lake"), "--checkpoints", b.url("store")}
	if err := c.start(remote.DefaultLease); err != nil {
		return r, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic("events"))
	if err != nil {
		return r, err
	}
	defer client.Close()
	err = fleetCases[name](&fleet{c, o, b, &fleetInput{client: client, sums: map[int64]int64{}}, &r})
	return r, err
}

func (f *fleet) report(name string, value float64, unit string) {
	f.result.Figures = append(f.result.Figures, FleetFigure{name, value, unit})
}

// reportRequests reports requests by the kind of their object, divided by n.
func (f *fleet) reportRequests(per string, log meter.Log, n float64) {
	objects := map[string]meter.Log{}
	for _, r := range log {
		kind := objectKind(strings.TrimPrefix(r.Key, f.bucket.prefix))
		objects[kind] = append(objects[kind], r)
	}
	for _, object := range slices.Sorted(maps.Keys(objects)) {
		counts := map[meter.Kind]float64{}
		for _, r := range objects[object] {
			counts[r.Kind]++
		}
		for kind := range counts {
			counts[kind] /= n
		}
		f.result.Requests = append(f.result.Requests, FleetRequests{per, object, counts})
	}
}

// submit starts an SQL job, or resumes it.
func (f *fleet) submit(job, text string) error {
	file := filepath.Join(f.dir, job+".sql")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		return err
	}
	return f.command("run", "-d", file, "--checkpoint-interval", f.opts.Interval.String())
}

// sql runs batch statements.
func (f *fleet) sql(text string) error { return f.command("sql", "--lake", f.bucket.url("lake"), text) }

func (f *fleet) sleep(d time.Duration) error { return clock.Sleep(f.ctx, clock.Wall(), d) }

// A window is what the cluster used during a measurement.
type window struct {
	began     time.Time
	took, cpu time.Duration
	requests  meter.Log
}

// measure calls run with the latency switched on, and leaves it on. What only prepares a case runs without it.
func (f *fleet) measure(run func() error) (window, error) {
	f.bucket.meter.SetLatency(f.opts.Latency)
	before, err := f.cpu()
	if err != nil {
		return window{}, err
	}
	f.bucket.meter.Take()
	w := window{began: f.now()}
	if err := run(); err != nil {
		return w, err
	}
	w.took, w.requests = f.now().Sub(w.began), f.bucket.meter.Take()
	after, err := f.cpu()
	w.cpu = after - before
	return w, err
}

// await waits until a table has the wanted sums of its column n for each value of k.
func (f *fleet) await(table string, want map[int64]int64) error {
	for deadline := f.now().Add(processTimeout + f.opts.Interval); ; {
		got, err := f.bucket.sums(f.ctx, table)
		if err == nil && maps.Equal(got, want) {
			return nil
		}
		if f.now().After(deadline) {
			return errors.Join(fmt.Errorf("bench: after %v, the table %s has the sums %.200s instead of %.200s",
				processTimeout, table, fmt.Sprint(got), fmt.Sprint(want)), err, f.failure())
		}
		if err := f.sleep(250 * time.Millisecond); err != nil {
			return err
		}
	}
}

// failure returns the error of the first job that has failed or restarted.
func (f *fleet) failure() error {
	var all api.Jobs
	err := f.get("/jobs", &all)
	for _, j := range all.Jobs {
		if len(j.Failures) > 0 {
			return fmt.Errorf("bench: the job %s failed: %s", j.Pipeline, j.Failures[0].Reason)
		}
	}
	return err
}

// eventsTable declares the topic. t is when an event was sent, in milliseconds.
const eventsTable = "CREATE TABLE events " + eventColumns + " WITH ('connector' = 'kafka', 'topic' = 'events');\n"

// sumsView returns a view with the columns of the topic and one row for each key, which each event replaces.
func sumsView(name, from string) string {
	return fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS SELECT k, CAST(sum(n) AS BIGINT) AS n, max(t) AS t "+
		"FROM %s GROUP BY k;\n", name, from)
}

// A fleetInput writes events, and knows what views must make of them.
type fleetInput struct {
	client *kgo.Client
	sums   map[int64]int64
	sent   []time.Time // of each batch
}

// feed sends an event for each key twice a second, and at least once.
func (in *fleetInput) feed(ctx context.Context, keys int64, d time.Duration) error {
	wall := clock.Wall()
	for end := wall.Now().Add(d); ; {
		now := wall.Now().Truncate(time.Millisecond)
		in.sent = append(in.sent, now)
		var batch []*kgo.Record
		for k := range keys {
			n := k + int64(len(in.sent))
			in.sums[k] += n
			batch = append(batch, kgo.SliceRecord(fmt.Appendf(nil, `{"k":%d,"n":%d,"t":%d}`, k, n, now.UnixMilli())))
		}
		if err := in.client.ProduceSync(ctx, batch...).FirstErr(); err != nil || !wall.Now().Before(end) {
			return err
		}
		if err := clock.Sleep(ctx, wall, min(500*time.Millisecond, end.Sub(wall.Now()))); err != nil {
			return err
		}
	}
}
