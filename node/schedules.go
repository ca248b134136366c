package node

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// splitLink gives the ends of scheduled tasks to the runner, and all else to the jobs.
type splitLink struct {
	jobs  control.Link
	tasks func() *runner.Runner
}

func (l splitLink) Send(m control.Message) {
	if e, ok := m.(control.TaskEnded); ok {
		r := l.tasks()
		if r != nil {
			r.Said(string(e.Job), runner.Ended{Exit: e.Exit, Reason: e.Reason, Answer: e.Answer})
		}
		return
	}
	l.jobs.Send(m)
}

// Schedules returns what runs DAGs while this job manager leads; nil before Resume.
func (c *Cluster) Schedules() *runner.Runner { return c.runner.Load() }

// Book returns what is known of DAGs.
func (c *Cluster) Book() *book.Book { return c.book }

// schedule lets DAGs run. The job manager must lead.
func (c *Cluster) schedule() {
	c.backups.Start()
	c.monitor.Start()
	users := c.Tokens(c.opts.Secret)
	r := runner.Start(runner.Options{
		Book: c.book, Nodes: c.taskNodes, Tasks: taskLink{c}, Jobs: scheduledJobs{c}, Look: lakeLook{c}, Dead: func(node string) bool { return strings.HasPrefix(node, hereIn) }, Lease: c.opts.Lease, Log: c.opts.Log,
		Tell: c.monitor.AlertOfDAG, May: mayRun(users), Pass: passes(users), Signers: c.opts.dagSigners(),
		Archive: c.history, MayUpgrade: func() bool { return c.versions.Level() >= control.RunHistory },
		Append: func(entry []byte) (any, error) {
			if c.versions.Level() < control.Schedules {
				return nil, fmt.Errorf("not all job managers know schedules yet: upgrade the others, or remove those that are gone for good (weir nodes remove)")
			}
			if err := c.backups.Open(); err != nil {
				return nil, err
			}
			return c.decides.Append(cluster.Entry(book.Machine, entry))
		},
		Changed: c.backups.SchedulesChanged,
	})
	c.runner.Store(r)
	c.erasures.Start()
}

// here is what the task manager of this process is called in its one life: the log outlives it.
func (c *Cluster) here() string { return fmt.Sprintf("%s%d", hereIn, c.Jobs.Term()) }

const hereIn = "job manager in term "

// taskNodes returns where the processes of tasks can run.
func (c *Cluster) taskNodes() (all []runner.Node) {
	if c.members == nil {
		return []runner.Node{{Name: c.here(), Places: c.opts.Slots}}
	}
	left := map[string]bool{}
	for _, n := range c.Jobs.Nodes() {
		left[n.Name] = n.Drained
	}
	for _, m := range c.members.List() {
		if left[m.Node] {
			m.Slots = 0 // what runs there ends, and nothing follows
		}
		if m.Node == "" {
			all = append(all, runner.Node{Name: c.here(), Places: m.Slots})
		} else if m.Speaks.Most >= control.Schedules {
			all = append(all, runner.Node{Name: m.Node, Places: m.Slots, NoBundles: m.Speaks.Most < control.Airflow})
		}
	}
	return all
}

// Processes returns how many of scheduled tasks run on each task manager; "" is that of this process.
func (c *Cluster) Processes() (out map[string]int) {
	c.book.Look(func(s *book.State) { out = runner.Processes(s) })
	out[""] = out[c.here()]
	return out
}

// taskLink tells task managers what to run.
type taskLink struct{ c *Cluster }

func (l taskLink) to(node string, p runner.Process) control.To {
	if node == l.c.here() {
		node = ""
	}
	return control.To{Job: dataflow.JobID(p.Key), Attempt: 1, Node: node, Term: l.c.Jobs.Term()}
}

// Run implements runner.Tasks.
func (l taskLink) Run(node string, p runner.Process) {
	l.c.down.Send(control.RunTask{To: l.to(node, p), Command: p.Command, Env: p.Env, Files: p.Files, Results: p.Results, Timeout: p.Timeout, Log: p.Log, Bundle: p.Bundle, Try: p.Try})
}

// Forget implements runner.Tasks.
func (l taskLink) Forget(node string, p runner.Process) {
	l.c.down.Send(control.EndTask{To: l.to(node, p)})
}

// scheduledJobs are the jobs of tasks.
type scheduledJobs struct{ c *Cluster }

func (s scheduledJobs) find(mark string) *jobmanager.Info {
	for _, j := range s.c.Jobs.Jobs() {
		if j.Mark == mark {
			return &j
		}
	}
	return nil
}

// Submit implements runner.Jobs.
func (s scheduledJobs) Submit(ctx context.Context, by, mark, name string, j schedule.Job) error {
	if s.find(mark) != nil {
		return nil
	}
	path := j.Pack
	if s.c.opts.Jobs[path] == nil {
		var err error
		if path, err = s.c.packs.Find(path); err != nil {
			return err
		}
	}
	who, err := s.c.Tokens(s.c.opts.Secret).Rights(by)
	if err != nil {
		return err
	}
	settings, err := s.c.settings.ConnectionsOfDAG(ctx, runner.DAGOf(mark))
	if err != nil {
		return err
	}
	req := RunRequest{Pack: path, Name: name, Params: j.Parameters, Settings: settings, Fresh: j.Fresh}
	req.Parallelism, req.Options.Autoscale = j.Parallelism, j.Autoscale
	sub, err := s.c.submission(token.WithCaller(ctx, who), req, nil)
	if err != nil {
		return err
	}
	s.c.versions.DropLayouts(ctx, &sub.Graph)
	sub.Mark, sub.UntilIdle = mark, !j.Endless
	if _, err = s.c.Jobs.Submit(ctx, sub); errors.As(err, new(*fsm.DrainedError)) {
		return errors.New("the last run read its sources to their end for good: let them wait for more (watch: 10s for the files of a flow), so that each run reads what is new, or say fresh: true to read all of it in each run")
	}
	return err
}

// State implements runner.Jobs. A job that has read what there is ends for now: the next run of
// its task goes on there.
func (s scheduledJobs) State(ctx context.Context, mark string, endless bool) (over bool, err error) {
	j := s.find(mark)
	if j != nil && !endless && sqljob.Rebuilding(&j.Plan.Graph) == nil && !j.Unsettled() &&
		s.c.idle.is(j, clock.Wall().Monotonic()) {
		if err := s.c.Jobs.Rest(ctx, j.ID); err != nil && ctx.Err() == nil {
			s.c.opts.Log.Warn("the job of a task goes on", "job", j.ID, "err", err)
		}
		j = s.find(mark)
	}
	switch {
	case j == nil:
		return true, errors.New("the job is not remembered any more: raise --keep-jobs")
	case j.Phase == fsm.Finished:
		return true, nil
	case j.Phase.Terminal():
		return true, fmt.Errorf("%s is %s: %s", j.ID, j.Phase, j.Reason)
	}
	return false, nil
}

// An idleness knows how many rows the sources of jobs had read when nothing waited.
type idleness struct {
	mu    sync.Mutex
	rows  map[dataflow.JobID]int64
	since map[dataflow.JobID]time.Duration // when it was the same first
}

// windowsWait is how long windows of a job that has read all there is may wait for a split that has
// nothing, such as an empty partition: flows go on without it after a minute.
const windowsWait = 90 * time.Second

// is tells whether a job has read all there is, as it had when it was asked before, and its windows
// wait for nobody.
func (i *idleness) is(j *jobmanager.Info, now time.Duration) bool {
	rows, idle, held := int64(0), j.Phase == fsm.Running, false
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		at := slices.IndexFunc(j.Operators, func(o jobmanager.OperatorInfo) bool { return o.Operator == op.Name })
		if at >= 0 && sqljob.EmittedConstants(&op, j.Operators[at].Watermark) {
			continue
		}
		if at < 0 || !j.Operators[at].LagKnown || j.Operators[at].Lag > j.Hints.NextRound[op.Name] {
			idle = false
			break
		}
		rows += j.Operators[at].Out
		held = held || j.Operators[at].Out > 0 && j.Operators[at].Watermark == dataflow.MinTime
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	before, was := i.rows[j.ID]
	delete(i.rows, j.ID)
	if idle {
		i.rows[j.ID] = rows
	}
	if !idle || !was || before != rows {
		i.since[j.ID] = now
		return false
	}
	windows := slices.ContainsFunc(j.Plan.Graph.Operators, func(o dataflow.Operator) bool { return o.Window != "" })
	if held && windows && now-i.since[j.ID] < windowsWait {
		return false
	}
	delete(i.since, j.ID)
	return true
}

// Cancel implements runner.Jobs.
func (s scheduledJobs) Cancel(ctx context.Context, mark string) {
	j := s.find(mark)
	if j != nil && !j.Phase.Terminal() {
		if err := s.c.Jobs.Cancel(ctx, j.ID); err != nil {
			s.c.opts.Log.Warn("the job of a task goes on", "job", j.ID, "err", err)
		}
	}
}

// lakeLook looks into the lake.
type lakeLook struct{ c *Cluster }

// Table implements runner.Look.
func (l lakeLook) Table(ctx context.Context, name string) (int64, time.Time, error) {
	names, err := catalog.Open(ctx, l.c.opts.Lake, clock.Wall())
	if err != nil {
		return 0, time.Time{}, err
	}
	database, table, ok := strings.Cut(strings.ReplaceAll(name, "/", "."), ".")
	if !ok {
		database, table = catalog.Default, database
	}
	e, err := names.Table(ctx, database, table)
	if errors.Is(err, catalog.ErrNotFound) {
		return -1, time.Time{}, nil
	}
	if err != nil {
		return 0, time.Time{}, err
	}
	store, err := cloud.Open(ctx, catalog.Reach(l.c.opts.Lake, e.Location))
	if err != nil {
		return 0, time.Time{}, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return -1, time.Time{}, nil
	}
	if err != nil {
		return 0, time.Time{}, err
	}
	s := t.Latest()
	return s.Version(), s.Timestamp(), nil
}

// Topic implements runner.Look.
func (l lakeLook) Topic(ctx context.Context, dag, name string) (end int64, err error) {
	settings, err := l.c.settings.ConnectionsOfDAG(ctx, dag)
	if err == nil {
		settings, err = l.c.settings.Revealed(settings)
	}
	if err != nil {
		return 0, err
	}
	return kafka.End(ctx, settings, name)
}

// splitPattern splits an absolute path or a URL after the last slash before the first * of its path.
func splitPattern(pattern string) (dir, rest string) {
	start := 0
	if scheme, after, ok := strings.Cut(pattern, "://"); ok {
		host, _, _ := strings.Cut(after, "/") // its login may contain a *
		start = len(scheme) + len("://") + len(host)
	}
	fixed, _, _ := strings.Cut(pattern[start:], "*")
	dir, _ = path.Split(pattern[:start] + fixed)
	return dir, pattern[len(dir):]
}

// File implements runner.Look.
func (l lakeLook) File(ctx context.Context, pattern string) (newest time.Time, err error) {
	lake := l.c.opts.Lake
	if strings.Contains(pattern, "://") || filepath.IsAbs(pattern) {
		lake, pattern = splitPattern(pattern)
	}
	store, err := builtin.Openers().Open(ctx, lake)
	if err != nil {
		return newest, err
	}
	defer store.Close()
	prefix, _, _ := strings.Cut(pattern, "*")
	for info, err := range objstore.All(ctx, store, prefix, "") {
		if err != nil {
			return newest, err
		}
		if ok, err := path.Match(pattern, info.Key); err != nil {
			return newest, fmt.Errorf("file %q: %w", pattern, err)
		} else if ok && info.ModTime.After(newest) {
			newest = info.ModTime
		}
	}
	return newest, nil
}

// SubmitDAG adds a DAG, or replaces the one of its name. Its files and packs are kept first.
func (c *Cluster) SubmitDAG(ctx context.Context, d schedule.DAG, by string) error {
	if err := verifyDAG(&d, c.opts.dagSigners()); err != nil {
		return err
	}
	if err := d.Check(); err != nil {
		return err
	}
	values := []map[string]string{d.Parameters}
	for _, t := range d.Tasks {
		if t.Process != nil { // a job is checked when it starts
			values = append(values, t.Process.Env)
		}
	}
	if err := c.Access.MayRefer(ctx, values...); err != nil {
		return err
	}
	c.versions.Await(ctx, control.Schedules)
	if d.NeedsAirflowProtocol() {
		if err := c.versions.RequireLevel(ctx, control.Airflow, "run DAGs with folders or Airflow's newer features"); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(d.Tasks, func(t schedule.Task) bool { return t.Job != nil && t.Job.Autoscale != nil }) {
		if err := c.versions.RequireLevel(ctx, control.Fleets, "run jobs with parallelism: auto"); err != nil {
			return err
		}
	}
	if err := c.checkBundle(ctx, &d); err != nil {
		return err
	}
	channels, err := c.settings.ChannelsOfDAG(ctx, d.Name)
	if err != nil {
		return c.opts.Secrets.HideError(err)
	}
	for _, channel := range slices.Concat(d.Alerts.Failure, d.Alerts.Late) {
		if !slices.Contains(channels.Names(), channel) {
			return fmt.Errorf("%s wants to alert %s, and the cluster has no such channel: start it with --set alerts.%s.mail=..., slack, webhook or pagerduty", d.Name, channel, channel)
		}
	}
	times, err := d.Schedule.Times()
	if err != nil {
		return err
	}
	for name, text := range d.Files {
		sum := sha256.Sum256([]byte(text))
		hash := hex.EncodeToString(sum[:])
		if err := packs.PutByChecksum(ctx, c.store, process.TaskFiles+hash, strings.NewReader(text), int64(len(text))); err != nil {
			return fmt.Errorf("file %s: %w", name, err)
		}
		d.Files[name] = hash
	}
	defer c.packs.BlockCleanup()()
	for i := range d.Tasks {
		j := d.Tasks[i].Job
		if j != nil && c.opts.Jobs[j.Pack] == nil {
			if j.Pack, err = c.keepFor(ctx, j); err != nil {
				return fmt.Errorf("task %s: %w", d.Tasks[i].Name, err)
			}
		}
	}
	submit := &book.Submit{DAG: d, By: by}
	c.book.Look(func(s *book.State) { submit.Next = runner.NextDue(s, &d, times, clock.Wall().Now()) })
	_, err = c.Schedules().Do(book.Command{Submit: submit})
	return err
}

// StartRun starts a manual run, and returns its id.
func (c *Cluster) StartRun(ctx context.Context, begin *book.Begin) (string, error) {
	if begin.Trigger != nil {
		if err := c.versions.RequireLevel(ctx, control.Airflow, "start runs with a conf, a run id or a date"); err != nil {
			return "", err
		}
	}
	answer, err := c.Schedules().Do(book.Command{Begin: begin})
	id, _ := answer.(string)
	return id, err
}

// keepFor keeps the pack of a task's job, and refuses one that could not run.
func (c *Cluster) keepFor(ctx context.Context, j *schedule.Job) (string, error) {
	m, err := pack.Open(j.Pack)
	if err != nil {
		return "", err
	}
	if err := pack.CheckSigned(j.Pack, m.Name, c.opts.Signers); err != nil {
		return "", err
	}
	kept, err := c.packs.Keep(j.Pack, m.Sum)
	if err != nil {
		return "", err
	}
	return kept, c.packs.Publish(ctx, kept)
}

// scheduledPacks returns the checksums of the packs that DAGs name.
func scheduledPacks(b *book.Book) map[string]bool {
	out := map[string]bool{}
	b.Look(func(s *book.State) {
		for _, d := range s.Definitions {
			for _, t := range d.Tasks {
				if t.Job != nil {
					out[strings.TrimSuffix(filepath.Base(t.Job.Pack), pack.Suffix)] = true
				}
			}
		}
	})
	return out
}

// TaskLog writes what the tries of a task printed, from a place on, and returns where it ended.
func (c *Cluster) TaskLog(ctx context.Context, folder string, after string, w io.Writer) (last string, err error) {
	last = after
	for info, err := range objstore.All(ctx, c.store, folder+"/", after) {
		if err != nil {
			return last, err
		}
		b, err := objstore.ReadAll(ctx, c.store, info.Key)
		if errors.Is(err, objstore.ErrNotFound) {
			continue // the end of a long log has moved on
		}
		if err != nil {
			return last, err
		}
		if _, err := w.Write(b); err != nil {
			return last, err
		}
		last = info.Key
	}
	return last, nil
}
