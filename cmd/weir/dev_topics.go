package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/rel/lower"
)

func servers(connection string) string {
	return "connections.kafka." + connection + ".bootstrap.servers"
}

// datasets returns what the flow or the SQL job in a file reads and writes.
func (c compiler) datasets(ctx context.Context, path string) ([]spec.Dataset, error) {
	job, err := c.read(ctx, path)
	if err != nil {
		return nil, err
	}
	plan, err := job.Plan(job.Given(c.params))
	if err != nil {
		return nil, err
	}
	ends, err := lower.EndpointsOf(plan, builtin.Connectors())
	return append(ends.Reads(), ends.Writes()...), err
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
	if err := errors.Join(err, parsePairs("--set", d.opts.settings, said)); err != nil {
		return err
	}
	var topics []string
	for _, job := range jobs {
		if !isJobFile(job) {
			continue
		}
		all, err := reader.datasets(ctx, job)
		if err != nil {
			return err
		}
		for _, set := range all {
			if set.Kind != spec.Topic && set.Kind != spec.TopicPattern {
				continue
			}
			name := set.Connection
			if said[servers(name)] != "" {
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
		d.settings[servers(name)] = cmp.Or(said[servers(name)], d.brokers)
	}
	if len(topics) == 0 {
		return nil
	}
	if err := os.WriteFile(lent, []byte(strings.Join(names, "\n")), 0o644); err != nil {
		return err
	}
	slices.Sort(topics)
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.brokers))
	if err != nil {
		return err
	}
	defer cl.Close()
	made, err := kadm.NewClient(cl).CreateTopics(ctx, int32(max(d.opts.parallelism, 1)), 1, nil, slices.Compact(topics)...)
	if err != nil {
		return fmt.Errorf("the topics of the flows: %w", err)
	}
	for _, t := range made.Sorted() {
		switch {
		case t.Err == nil:
			d.out.Linef("created topic %s", t.Topic)
		case !errors.Is(t.Err, kerr.TopicAlreadyExists):
			return fmt.Errorf("topic %s: %w", t.Topic, t.Err)
		}
	}
	return nil
}
