package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/builtin"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/exec"
)

// topicsOf returns the topics, and the patterns of topics, that a flow or an SQL job reads and writes.
func topicsOf(job jobfile.Definition, params map[string]string) ([]spec.Dataset, error) {
	plan, err := job.Plan(job.Given(params))
	if err != nil {
		return nil, err
	}
	ends, err := exec.EndpointsOf(plan, builtin.Connectors())
	all := append(ends.Reads(), ends.Writes()...)
	return slices.DeleteFunc(all, func(d spec.Dataset) bool { return d.Kind != spec.Topic && d.Kind != spec.TopicPattern }), err
}

// lendBroker lets flows and SQL jobs that are tried find what they name: the embedded broker stands for all their
// connections, and gets their topics.
func (d *dev) lendBroker(ctx context.Context, jobs []string) error {
	lent := filepath.Join(d.opts.dir, "connections") // jobs that go on need them without their flow
	before, err := os.ReadFile(lent)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names := strings.Fields(string(before))
	said := map[string]string{}
	reader, err := d.compiler()
	if err := errors.Join(err, cli.ParsePairs("--set", d.opts.settings, said)); err != nil {
		return err
	}
	var topics []string
	for _, job := range jobs {
		if !source.IsJobFile(job) {
			continue
		}
		definition, err := reader.Read(ctx, job)
		if err != nil {
			return err
		}
		all, err := topicsOf(definition, reader.Params)
		if err != nil {
			return err
		}
		for _, set := range all {
			name := set.Connection
			if kafka.NamesBrokers(name, said) {
				continue // it is another Kafka
			}
			names = append(names, name)
			if set.Kind == spec.Topic {
				topics = append(topics, set.Name)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names {
		if !kafka.NamesBrokers(name, said) {
			d.settings[source.ServersSetting(name)] = d.brokers
		}
	}
	if len(topics) == 0 {
		return nil
	}
	if err := os.WriteFile(lent, []byte(strings.Join(names, "\n")), 0o644); err != nil {
		return err
	}
	return d.createTopics(ctx, topics, func(line string) { d.out.Linef("%s", line) })
}

// provide is lendBroker for a job that is submitted through the REST API. It leaves the jobs of projects to their
// declarations, and a pack with a mistake to the submission, which reports it.
func (d *dev) provide(ctx context.Context, req *api.JobRequest, replaced string) error {
	job, _ := jobfile.OpenPack(builtin.Connectors(), req.Pack)
	if job == nil {
		return nil
	}
	name := cmp.Or(replaced, req.Name, job.Pipeline())
	last, unknown := d.cluster.Jobs.Job(name)
	if unknown == nil {
		name = string(last.Pipeline)
	}
	if owned, err := d.ownedByProject(ctx, name); owned || err != nil {
		return err
	}
	params := map[string]string{}
	if !req.Fresh {
		maps.Copy(params, last.Params)
	}
	maps.Copy(params, req.Params)
	own := req.Settings // the connections that the job would have
	if own == nil {
		own = last.Settings
	}
	if p := d.workspace.Project(); own == nil && p != nil {
		own = p.Settings
	}
	all, _ := topicsOf(job, params)
	settings := map[string]string{}
	maps.Copy(settings, own)
	var topics []string
	for _, set := range all {
		key := source.ServersSetting(set.Connection)
		if !kafka.NamesBrokers(set.Connection, d.settings) && !kafka.NamesBrokers(set.Connection, settings) {
			settings[key] = d.brokers
		}
		if set.Kind == spec.Topic && cmp.Or(d.settings[key], settings[key]) == d.brokers {
			topics = append(topics, set.Name)
		}
	}
	if len(settings) > 0 {
		req.Settings = settings
	}
	return d.createTopics(ctx, topics, func(line string) { fmt.Fprintln(lineWriter{ctx, d.lines}, line) })
}

func (d *dev) ownedByProject(ctx context.Context, job string) (bool, error) {
	all, err := d.cluster.Projects().All(ctx)
	return slices.ContainsFunc(all, func(p *api.Project) bool {
		return slices.ContainsFunc(p.Resources, func(r api.Resource) bool { return r.Kind == api.JobResource && r.Name == job })
	}), err
}

// createTopics creates those of some topics that the embedded broker does not have.
func (d *dev) createTopics(ctx context.Context, topics []string, say func(line string)) error {
	if len(topics) == 0 {
		return nil
	}
	slices.Sort(topics)
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.brokers))
	if err != nil {
		return err
	}
	defer cl.Close()
	partitions := max(d.opts.parallelism, 1)
	if auto := d.opts.autoscale; auto != nil {
		partitions = auto.Clamp(d.opts.slots)
	}
	made, err := kadm.NewClient(cl).CreateTopics(ctx, int32(partitions), 1, nil, slices.Compact(topics)...)
	if err != nil {
		return fmt.Errorf("the topics of the flows: %w", err)
	}
	for _, t := range made.Sorted() {
		switch {
		case t.Err == nil:
			say("created topic " + t.Topic)
		case !errors.Is(t.Err, kerr.TopicAlreadyExists):
			return fmt.Errorf("topic %s: %w", t.Topic, t.Err)
		}
	}
	return nil
}
