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

	"github.com/weirstream/weir/connectors/spec"
)

func servers(connection string) string {
	return "connections.kafka." + connection + ".bootstrap.servers"
}

// lendBroker lets flows that are tried find what they name: the embedded broker stands for all their
// connections, and gets their topics.
func (d *dev) lendBroker(ctx context.Context, jobs []string) error {
	lent := filepath.Join(d.opts.dir, "connections") // jobs that go on need them without their flow
	before, err := os.ReadFile(lent)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	names := strings.Fields(string(before))
	params, said := map[string]string{}, map[string]string{}
	if err := errors.Join(parsePairs("--param", d.opts.params, params), parsePairs("--set", d.opts.settings, said)); err != nil {
		return err
	}
	var topics []string
	for _, job := range jobs {
		if !isFlow(job) {
			continue
		}
		f, err := readFlow(job)
		if err != nil {
			return err
		}
		all, err := f.Datasets(f.Given(params))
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
