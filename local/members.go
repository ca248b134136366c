package local

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/gossip"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/builtin"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/pack"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/process"
)

// shared is what a cluster's task managers begin with.
type shared struct {
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	Mark        string            `json:"mark"` // an object of the store: who does not see it sees another store
	Lease       time.Duration     `json:"lease"`
}

// Where the store of a cluster of several processes has what is no checkpoint.
const (
	sharedPacks = "cluster/packs/"
	sharedMark  = "cluster/mark"
)

// openMembers makes room for task managers of other processes.
func (c *Cluster) openMembers(ctx context.Context, up control.Link, others func() []string) error {
	if err := c.store.Put(ctx, sharedMark, strings.NewReader("a cluster of several processes keeps its checkpoints here\n"), -1); err != nil {
		return err
	}
	config, err := c.opts.shared()
	if err != nil {
		return err
	}
	c.loader.fetch = func(kept string) (string, error) {
		return fetchPack(context.Background(), c.store, kept, c.loader.kept)
	}
	c.loader.packs.Fetch = fetchWeir(c.store)
	o := remote.MembersOptions{Term: c.Jobs.Term(), Speaks: speaks(c.opts.speaks), Lease: c.opts.Lease, Up: up, Config: config, Log: c.opts.Log, Others: others, Refused: c.Jobs.Refused, Changed: func(all []remote.Member) {
		c.loads.joined(all)
		c.Jobs.SetNodes(c.nodesOf(all))
	}}
	if c.opts.Slots > 0 {
		o.Here, o.HereSelf = c.agent, remote.Member{Name: "job manager", Slots: c.opts.Slots, Rows: c.rows.Address()}
	}
	c.members = remote.NewMembers(o)
	c.Jobs.SetNodes(c.nodesOf(c.members.List()))
	return nil
}

// shared returns what task managers begin with, in words that mean the same everywhere.
func (o *Options) shared() ([]byte, error) {
	lake := o.Settings["lake.root"]
	if err := errors.Join(absolute(&o.Checkpoints), absolute(&lake)); err != nil {
		return nil, err
	}
	o.Settings = maps.Clone(o.Settings) // others read the one before
	o.Settings["lake.root"] = lake
	return json.Marshal(shared{o.Checkpoints, o.Settings, sharedMark, o.Lease})
}

// taskManagers is what task managers say to a port that they want.
const taskManagers = "control"

// welcome hands on the task managers that connect, until the port is closed.
func welcome(port *cluster.Port, take func(net.Conn)) {
	for l := port.Take(taskManagers); ; {
		c, err := l.Accept()
		if err != nil {
			return
		}
		take(c)
	}
}

// absolute makes a folder mean the same to processes that run elsewhere.
func absolute(location *string) (err error) {
	if !strings.Contains(*location, "://") {
		*location, err = filepath.Abs(*location)
	}
	return err
}

func (c *Cluster) nodesOf(all []remote.Member) (nodes []job.Node) {
	for _, m := range all {
		nodes = append(nodes, job.Node{Name: m.Node, First: m.First, Slots: m.Slots, Version: m.Version, Foreign: m.Build != "" && m.Build != c.opts.Build})
	}
	return nodes
}

// Members returns the address where task managers join, and those that are there.
func (c *Cluster) Members() (address string, all []remote.Member) {
	if c.members == nil {
		return "", nil
	}
	return c.port.Address(), c.members.List()
}

// share puts a kept pack, and the weir that it was built for, where every task manager finds them.
func (c *Cluster) share(ctx context.Context, kept string) error {
	if c.members == nil || c.opts.Jobs[kept] != nil {
		return nil
	}
	f, err := os.Open(kept)
	if err != nil {
		return err
	}
	defer f.Close()
	err = c.store.PutIfAbsent(ctx, sharedPacks+filepath.Base(kept), f, -1)
	if errors.Is(err, objstore.ErrExists) {
		err = nil
	}
	return errors.Join(err, shareWeirs(ctx, c.store, c.opts.plugins()))
}

// TaskManagerOptions configures a task manager in a process of its own. JobManager and
// Dir are required.
type TaskManagerOptions struct {
	JobManager  string           // host:port of any member of the cluster, as Options.TaskManagers or Rows says; more behind commas
	Name        string           // of this one, unique in the cluster; the process id
	Dir         string           // for packs and local state
	Slots       int              // 6
	StateBudget int64            // 512 MiB
	JobMemory   int64            // bytes that the process of a job may have; no limit. With this or JobCPUs each plugin gets one
	JobCPUs     int              // processors that it may use at a time; all
	Rows        string           // where it takes the rows of others; a free port of 127.0.0.1
	Advertise   string           // host or host:port by which they reach that; as it listens
	Keys        *cluster.Keys    // of the cluster; nil: it has none
	Build       string           // checksum of this binary
	Version     string           // of this binary, for people
	Jobs        map[string]Build // jobs linked into this process, by name
	Apart       []string         // as in Options
	TaskUser    string           // of the machine, as whom the processes of scheduled tasks run; this process's own
	Log         *slog.Logger     // discards
	Secrets     *secret.Store    // as in Options
	Labels      []string         // ingress, or ingress=HOST:PORT: takes webhooks also of jobs that do not run

	command func(pack string) ([]string, error) // as in Options
	speaks  control.Versions                    // likewise
}

// RunTaskManager runs subtasks for a job manager until ctx is done. When the job manager is
// gone it stops them and waits for the next one.
func RunTaskManager(ctx context.Context, o TaskManagerOptions) error {
	if o.JobManager == "" || o.Dir == "" {
		return errors.New("local: a task manager needs the address of its job manager, and a folder")
	}
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Secrets == nil {
		o.Secrets = secret.New("")
		o.Log = slog.New(o.Secrets.Handler(o.Log.Handler()))
	}
	if _, _, err := ingressOf(o.Labels); err != nil {
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return fmt.Errorf("local: %w", err)
	}
	var in entrance
	defer in.close()
	rows, err := exchange.Listen(exchange.Options{Name: o.name(), Listen: o.Rows, Advertise: o.Advertise, Keys: o.Keys, Log: o.Log})
	if err != nil {
		return err
	}
	known := strings.Split(o.JobManager, ",")
	others, err := gossip.Start(gossip.Options{Port: rows.Port(), Keys: o.Keys, Seeds: func() []string { return known }, Load: machineLoad})
	if err != nil {
		return errors.Join(err, rows.Close())
	}
	var m *remote.Membership
	m = remote.NewMembership(remote.JoinOptions{
		JobManagers: known, Discover: others.JobManagers, Log: o.Log,
		Dial:   o.dial,
		Member: remote.Member{Name: o.name(), Slots: cmp.Or(o.Slots, 6), Rows: rows.Address(), Build: o.Build, Version: o.Version, Speaks: speaks(o.speaks)},
		Begin: func(node string, config []byte) (remote.Worker, error) {
			return o.begin(ctx, node, config, rows, m, o.ask(known, others), &in)
		},
	})
	err = m.Run(ctx)
	return errors.Join(err, others.Close(), rows.Close())
}

func (o TaskManagerOptions) name() string { return cmp.Or(o.Name, fmt.Sprint("tm-", os.Getpid())) }

func (o TaskManagerOptions) dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := cluster.DialAs(ctx, o.Keys, o.name(), address, taskManagers)
	if refused(err) {
		return nil, &remote.RefusedError{Reason: err.Error()}
	}
	return c, err
}

// begin starts what runs subtasks for the cluster that sent config.
func (o TaskManagerOptions) begin(ctx context.Context, node string, config []byte, rows *exchange.Hub, up control.Link, asked http.Handler, in *entrance) (remote.Worker, error) {
	var s shared
	if err := json.Unmarshal(config, &s); err != nil {
		return nil, fmt.Errorf("the job manager's configuration: %w", err)
	}
	store, err := builtin.Openers().Open(ctx, s.Checkpoints)
	if err != nil {
		return nil, fmt.Errorf("the cluster's checkpoints: %w", err)
	}
	if _, err := store.Stat(ctx, s.Mark); err != nil {
		return nil, errors.Join(fmt.Errorf("this task manager does not see the cluster's checkpoints in %s: give the job manager --checkpoints that every node reaches, such as s3://bucket/path: %w", s.Checkpoints, err), store.Close())
	}
	rows.SetSilence(s.Lease / 2)
	own := maps.Clone(s.Settings)
	own[flow.UserSetting] = o.TaskUser
	limits := process.Limits{Memory: o.JobMemory, CPUs: o.JobCPUs}
	jobs := &loader{jobs: o.Jobs, packs: pack.Loader{Dir: filepath.Join(o.Dir, "plugins"), Apart: o.Apart, Alone: limits != process.Limits{}, Flow: flow.Job(own), Fetch: fetchWeir(store)}, fetch: func(kept string) (string, error) {
		return fetchPack(ctx, store, kept, filepath.Join(o.Dir, "packs"))
	}}
	a, err := startAgent(Options{Dir: o.Dir, Checkpoints: s.Checkpoints, Settings: s.Settings, StateBudget: cmp.Or(o.StateBudget, 512<<20), Log: o.Log, Secrets: o.Secrets, command: o.command, asked: asked, taskUser: o.TaskUser, limits: limits}, node, store, jobs, rows, up)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	in.follow(&o, s.Settings)
	return joined{a, store, o.Log}, nil
}

// joined is the agent of a task manager.
type joined struct {
	*agent
	store objstore.Store
	log   *slog.Logger
}

// End implements remote.Worker.
func (j joined) End() {
	if err := errors.Join(j.agent.Close(), j.store.Close()); err != nil {
		j.log.Warn("subtasks did not stop cleanly", "err", err)
	}
}

// fetchPack returns the copy in dir of a pack that the job manager keeps.
func fetchPack(ctx context.Context, store objstore.Store, kept, dir string) (string, error) {
	here := filepath.Join(dir, path.Base(filepath.ToSlash(kept)))
	if _, err := os.Stat(here); !errors.Is(err, fs.ErrNotExist) {
		return here, err
	}
	r, _, err := store.Get(ctx, sharedPacks+filepath.Base(here))
	if err != nil {
		return "", fmt.Errorf("pack %s: %w", filepath.Base(here), err)
	}
	b, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil {
		return "", err
	}
	return here, pack.WriteWhole(here, bytes.NewReader(b), 0o600)
}
