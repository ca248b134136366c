package dev

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/target"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/config"
)

// enterProject makes the project of weir dev's arguments the working folder, and reports whether there is one.
func enterProject(flags *pflag.FlagSet, o *devOptions, args []string) (bool, error) {
	dir, found := config.Locate(".")
	if len(args) == 1 && config.IsProject(args[0]) {
		dir, found = args[0], true
	} else if len(args) > 0 {
		found = false
	}
	switch {
	case !found:
		return false, nil
	case o.untilDone:
		return false, errors.New("--until-done is for jobs that are named on the command line, and not for a project")
	case flags.Changed("parallelism"):
		return false, fmt.Errorf("a project has the parallelism of its jobs under jobs in %s: remove --parallelism", config.FileName)
	case o.listen == "":
		return false, errors.New("a project is applied through the REST API: give --listen an address")
	}
	for name, path := range map[string]*string{
		"dir": &o.dir, "lake": &o.lake, "checkpoints": &o.checkpoints, "log": &o.logFile, "secrets": &o.secrets,
		"tls-ca": &o.keys.CA, "tls-cert": &o.keys.Cert, "tls-key": &o.keys.Key, "secret-file": &o.keys.Secret,
	} {
		if flags.Changed(name) && *path != "" && *path != "-" && !strings.Contains(*path, "://") {
			*path = cli.AbsPath(*path)
		}
	}
	if name := cli.Variable("secret-file"); os.Getenv(name) != "" { // child processes inherit it
		if err := os.Setenv(name, o.keys.Secret); err != nil {
			return false, err
		}
	}
	if err := os.Chdir(dir); err != nil { // the paths in its files are relative to it
		return false, err
	}
	usual := maps.Clone(usualAddresses)
	if flags.Changed("sql-listen") { // one process serves both, so both leave their usual ports, or are off
		usual["spark-listen"] = "127.0.0.1:0"
		if o.sqlListen == "" {
			delete(usual, "spark-listen")
		}
	}
	return true, chooseAddresses(flags, usual)
}

// adapt lets a message about a job advise the commands of its project, if it has one.
func (d *dev) adapt(job, message string) string {
	all, _ := d.cluster.Projects().All(context.Background()) // without them, the message stays as it is
	for _, p := range all {
		if c := advice.For(p, job); c.Job != "" {
			return c.Adapt(message)
		}
	}
	return message
}

// reloadEvery is the time between two looks at a project's files.
const reloadEvery = 300 * time.Millisecond

// slowApply is how long an apply takes before it says what it waits for.
const slowApply = 30 * time.Second

// A reloader applies a project to its weir dev whenever a file is saved.
type reloader struct {
	conn    *client.Conn
	reader  source.ProjectReader
	brokers string // of the embedded broker; empty if there is another Kafka, which gets no samples
	out     io.Writer
	warned  map[string]bool

	workspace *project.Workspace
}

// lineWriter hands what is written to the goroutine that owns the terminal.
type lineWriter struct {
	ctx   context.Context
	lines chan<- string
}

func (w lineWriter) Write(text []byte) (int, error) {
	select {
	case w.lines <- strings.TrimSuffix(string(text), "\n"):
	case <-w.ctx.Done():
	}
	return len(text), nil
}

// startProject notes where the servers are, and applies the project until stop is called.
func (d *dev) startProject(ctx context.Context) (stop func(), err error) {
	d.running.REST, d.running.Kafka, d.running.Lake = d.rest, d.brokers, d.data().Location("")
	if !strings.Contains(d.running.Lake, "://") {
		d.running.Lake = cli.AbsPath(d.running.Lake)
	}
	if err := (&config.Config{Dir: "."}).SetRunning(d.running); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	d.out.Adapt, d.out.QuietStarts = d.adapt, true
	out := lineWriter{ctx, d.lines}
	own := target.OfDev(d.running, d.opts.secrets)
	own.Keys = cluster.KeyFiles{CA: d.opts.keys.CA, Secret: d.opts.keys.Secret}
	r := &reloader{
		conn:   &client.Conn{Target: own, Out: out, Progress: cli.NewProgress(out, slowApply)},
		reader: source.ProjectReader{Params: map[string]string{}, Secrets: d.opts.secrets, SecretFile: d.opts.keys.Secret, Stderr: out}, out: out, warned: map[string]bool{}, workspace: d.workspace,
	}
	r.reader.Cluster = r.conn.Client
	if d.opts.broker == "" {
		r.brokers = d.brokers
	}
	if err := cli.ParsePairs("--param", d.opts.params, r.reader.Params); err != nil {
		cancel()
		return nil, err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.run(ctx)
	}()
	return func() { cancel(); <-done }, nil
}

// run applies the project at once, and then whenever its files have changed and come to rest.
func (r *reloader) run(ctx context.Context) {
	applied := fingerprint()
	r.reload(ctx)
	for seen := applied; clock.Sleep(ctx, clock.Wall(), reloadEvery) == nil; {
		now := fingerprint()
		if now == seen && now != applied {
			applied = now
			r.reload(ctx)
		}
		seen = now
	}
}

// fingerprint identifies the state of the project's files, or the reason why they cannot be read.
func fingerprint() string {
	c, err := config.Read(".")
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(project.Fingerprint(c))
}

func (r *reloader) reload(ctx context.Context) {
	r.conn.Progress.Hold(clock.Wall().Now())
	err := r.apply(ctx)
	r.workspace.Applied(err)
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(r.out, "%v\nthe project is not fully applied: the jobs that run go on, and the next save tries again\n", err)
	}
}

// apply needs no consent, because the data of weir dev is for trying things.
func (r *reloader) apply(ctx context.Context) error {
	c, err := config.Read(".")
	if err != nil {
		return err
	}
	p, remove, err := r.reader.Load(ctx, c)
	r.workspace.Loaded(p)
	if err != nil {
		return err
	}
	defer remove()
	for _, w := range p.Warnings {
		if key := w.File + w.Text; !r.warned[key] {
			r.warned[key] = true
			fmt.Fprintf(r.out, "warning: %v\n", w)
		}
	}
	if err := deploy.Supersede(ctx, r.conn, c.Name); err != nil { // an earlier weir dev may have left an apply
		return err
	}
	plan, err := deploy.PlanProject(ctx, r.conn, p, "")
	if err != nil {
		return err
	}
	for _, w := range plan.Warnings {
		fmt.Fprintf(r.out, "warning: %s\n", w)
	}
	for _, s := range plan.Steps {
		if s.Action != project.Create || s.Loses != nil || s.Refused != "" {
			(&review.Page{W: r.out}).Step(s)
		}
	}
	if len(plan.Refused()) > 0 {
		fmt.Fprintln(r.out, "weir apply in another terminal takes --lose-history, and weir dev --fresh deletes all data")
	}
	err = deploy.Apply(ctx, r.conn, p, plan, "", nil)
	if err != nil && !errors.Is(err, project.ErrStepsFailed) {
		return err
	}
	if err := errors.Join(err, r.writeSamples(ctx, p)); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "%s is up to date; a file is applied when it is saved\n", c.Name)
	return nil
}

// writeSamples fills the topics of the embedded broker that have a sample and have never had a record.
func (r *reloader) writeSamples(ctx context.Context, p *project.Project) error {
	for _, t := range p.Config.Topics {
		d := project.TopicOf(t)
		connection := cmp.Or(d.Connection, "default")
		brokers, named := p.Settings[source.ServersSetting(connection)], kafka.NamesBrokers(connection, p.Settings)
		if t.Sample.Value == "" || r.brokers == "" || named && brokers != r.brokers {
			continue
		}
		records, err := sampleOf(p.Config.Path(t.Sample.Value), d.Name, t.SampleKey)
		if err == nil {
			records, err = fillTopic(ctx, r.brokers, d.Name, records)
		}
		if err != nil {
			return fmt.Errorf("the sample of the topic %s: %w", d.Name, err)
		}
		if len(records) > 0 {
			fmt.Fprintf(r.out, "wrote %d records of %s to the topic %s\n", len(records), filepath.ToSlash(t.Sample.Value), d.Name)
		}
	}
	return nil
}

// sampleOf returns a record for each line of a file that is not blank. A line that is no JSON object has no key.
func sampleOf(path, topic, keyField string) (records []*kgo.Record, err error) {
	text, err := charset.ReadFile(path)
	keyed := keyField == ""
	for line := range bytes.Lines(text) {
		record := &kgo.Record{Topic: topic, Value: bytes.TrimRight(line, "\r\n")}
		var fields map[string]json.RawMessage
		if keyField != "" && json.Unmarshal(line, &fields) == nil && fields[keyField] != nil {
			var key string
			if record.Key, keyed = fields[keyField], true; json.Unmarshal(record.Key, &key) == nil {
				record.Key = []byte(key)
			}
		}
		if len(bytes.TrimSpace(line)) > 0 {
			records = append(records, record)
		}
	}
	if !keyed && records != nil {
		return nil, fmt.Errorf("no line of %s has the field %q: correct sample_key", path, keyField)
	}
	return records, err
}

// fillTopic writes records to a topic that has never had one, and returns those that it wrote.
func fillTopic(ctx context.Context, brokers, topic string, records []*kgo.Record) ([]*kgo.Record, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err := cmp.Or(err, ends.Error()); err != nil {
		return nil, err
	}
	for _, end := range ends[topic] {
		if end.Offset > 0 {
			return nil, nil
		}
	}
	return records, cl.ProduceSync(ctx, records...).FirstErr()
}
