package remote

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/bench/mainjob"
)

// This file has the workloads that need Kafka. The client writes their input itself, so it must reach the brokers.

// Kafka says where the workloads create their topics.
type Kafka struct {
	Brokers string
	Own     bool // they are not those of the cluster's default connection
}

// FindKafka returns the brokers that a user has given, or else the cluster's.
func (r *Runner) FindKafka(ctx context.Context, given string) (Kafka, error) {
	if given != "" {
		return Kafka{given, true}, nil
	}
	all, err := r.API.Connections(ctx)
	for _, c := range all.Connections {
		if c.Kind == "kafka" && c.Name == "default" {
			return Kafka{Brokers: c.Servers}, nil
		}
	}
	return Kafka{}, errors.Join(err, errors.New("the cluster has no default Kafka connection: name brokers with --broker"))
}

func (k Kafka) settings() map[string]string {
	if !k.Own {
		return nil
	}
	return map[string]string{"connections.kafka.default.bootstrap.servers": k.Brokers}
}

// withTopic creates a topic of the run, calls f and deletes the topic. It fails if the topic exists, and leaves that.
func (r *Runner) withTopic(ctx context.Context, k Kafka, suffix string, f func(topic string) error) (err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(k.Brokers, ",")...))
	if err != nil {
		return err
	}
	defer client.Close()
	admin, topic := kadm.NewClient(client), r.runName()+suffix
	const brokersDefault = -1
	if _, err := admin.CreateTopic(ctx, int32(max(8, r.Parallelism)), brokersDefault, nil, topic); err != nil {
		return fmt.Errorf("the topic %s cannot be created at %s, without TLS or a login: %w", topic, k.Brokers, err)
	}
	defer cleanUp(ctx, &err, "the topic "+topic, func(ctx context.Context) error {
		_, err := admin.DeleteTopic(ctx, topic)
		return err
	})
	return f(topic)
}

// MainJob fills a topic, and measures the job that reads it into a table. It checks the table's rows.
func (r *Runner) MainJob(ctx context.Context, k Kafka, keys int) (result Result, err error) {
	sql := func(ctx context.Context, format string) (api.SQLResult, error) {
		const longest = 600 // seconds
		return r.API.RunSQL(ctx, api.SQLRequest{Statement: fmt.Sprintf(format, r.runName()), Dialect: "spark", Timeout: longest})
	}
	// This also shows, before any work is done, that the cluster can run the statement that removes the table.
	if _, err := sql(ctx, "CREATE DATABASE %s"); err != nil {
		return result, fmt.Errorf("the database %s cannot be created: %w", r.runName(), err)
	}
	defer cleanUp(ctx, &err, "the database "+r.runName(), func(ctx context.Context) error {
		_, err := sql(ctx, "DROP DATABASE %s CASCADE")
		return err
	})
	err = r.withTopic(ctx, k, "_in", func(topic string) (err error) {
		if err := mainjob.Load(ctx, k.Brokers, topic, r.Events, keys); err != nil {
			return err
		}
		result, err = r.run(ctx, mainJob, map[string]string{}, k.settings(), nil)
		return err
	})
	if err != nil {
		return result, err
	}
	rows, err := sql(ctx, "SELECT CAST(count(*) AS STRING) FROM %s.tallies")
	if err == nil && fmt.Sprintf("%s", rows.Rows.Rows) != fmt.Sprintf(`[["%d"]]`, r.Events) {
		err = fmt.Errorf("the table has %s rows, and should have %d", rows.Rows.Rows, r.Events)
	}
	return result, err
}

// Latency sends records at a steady rate through a job from topic to topic. It fills in the brokers and topics of o.
func (r *Runner) Latency(ctx context.Context, k Kafka, guarantee string, o mainjob.PacedOptions) (result Result, err error) {
	var seen mainjob.Latencies
	err = r.withTopic(ctx, k, "_paced", func(in string) error {
		return r.withTopic(ctx, k, "_out", func(out string) (err error) {
			o.Brokers, o.To, o.From = k.Brokers, in, out
			pace := func(ctx context.Context) (err error) {
				seen, err = mainjob.Pace(ctx, o)
				return err
			}
			result, err = r.run(ctx, latencyJob, map[string]string{"guarantee": guarantee}, k.settings(), pace)
			return err
		})
	})
	if err != nil {
		return Result{}, err
	}
	result.Events, result.Seconds, result.P50, result.Max = seen.Received, o.Run.Seconds(), seen.P50, seen.Max
	result.PerSecond = float64(result.Events) / result.Seconds
	return result, nil
}
