package nexmark

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/bench/mainjob"
	"github.com/weirstream/weir/internal/syntax"
)

// Kafka names a query that is not one of Nexmark's, and has no Go job. It reads topics, joins and aggregates on skewed
// keys, and keeps a view.
const Kafka = "kafka"

const topicPartitions = 4

// An Input says where SQL reads the events.
type Input struct {
	Folder  string // that WriteJSON has filled
	Brokers string // for the query Kafka: where Load has put them
}

func (in Input) topic(t eventTable) string { return filepath.Base(in.Folder) + "-" + t.name }

// Load copies the events of the folder into topics that are named after it.
func (in Input) Load(ctx context.Context) error {
	for _, t := range eventTables {
		if err := mainjob.CreateTopic(ctx, in.Brokers, in.topic(t), topicPartitions); err != nil {
			return err
		}
		f, err := os.Open(filepath.Join(in.Folder, t.name, rowsFile))
		if err != nil {
			return err
		}
		lines := bufio.NewScanner(f)
		err = mainjob.Produce(ctx, in.Brokers, in.topic(t), func(yield func([]byte) bool) {
			for lines.Scan() {
				if !yield(bytes.Clone(lines.Bytes())) {
					return
				}
			}
		})
		if err := errors.Join(err, lines.Err(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// Definitions returns the statements that declare the tables of a query.
func (in Input) Definitions(q Query) (all []string) {
	if q.Name != Kafka {
		return Definitions(in.Folder)
	}
	const statement = "CREATE TABLE %s (%s) WITH ('connector' = 'kafka', 'format' = 'json', 'topic' = %s, " +
		"'properties.bootstrap.servers' = %s, " +
		"'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset')"
	for _, t := range eventTables {
		topic, brokers := syntax.QuoteString(in.topic(t), syntax.Flink), syntax.QuoteString(in.Brokers, syntax.Flink)
		all = append(all, fmt.Sprintf(statement, t.name, columnsOf(t.schema()), topic, brokers))
	}
	return all
}
