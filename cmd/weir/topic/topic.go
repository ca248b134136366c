// Package topic is weir topic: what a user needs of Kafka to try a job. It speaks to the
// broker of a running cluster, embedded or not, or to any other that is named.
//
// Concurrency and durability are the broker's: a command is done when the broker has
// said so.
package topic

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/project/browse"
)

// defaultBroker is where a broker listens by default.
const defaultBroker = "127.0.0.1:9092"

// where is the Kafka of a command.
type where struct {
	target *target.Target
	config string // the file of --kafka-config

	// These are set by connect.
	brokers    string
	ofCluster  bool // a cluster has named the brokers
	properties map[string]string
}

// Command is weir topic.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "topic", Short: "Create, write and read Kafka topics",
		Long: `Works on the Kafka of the project or of the cluster at --job-manager, which with weir dev is the
embedded broker by default. Use --kafka to name brokers directly.`,
		Example: `  weir topic create orders --partitions 4
  weir topic write orders < orders.jsonl
  weir topic read orders --follow --long`,
	}
	w := new(where)
	subs := []*cobra.Command{listCommand(w), describeCommand(w), createCommand(w), deleteCommand(w), writeCommand(w), readCommand(w)}
	for _, c := range subs {
		c.Flags().String("kafka", "", "bootstrap servers (default: those of the cluster, or "+defaultBroker+")")
		cli.NameVariables(c, "kafka")
		AddConfigFlag(c.Flags(), &w.config)
		target.AddFlags(c)
		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			w.target = target.Find(cmd, ".")
			return run(cmd, args)
		}
		cmd.AddCommand(c)
	}
	return cmd
}

// connect finds the brokers and reaches one of them.
func (w *where) connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	t := w.target
	properties, err := ReadConfig(w.config)
	if err != nil {
		return nil, err
	}
	found := properties["bootstrap.servers"]
	inFile := found != "" && !t.NamesKafka()
	if !inFile {
		found, err = t.Kafka(ctx)
	}
	none := "no Kafka answers at %s, which the cluster at " + t.Address + " names: %w"
	switch {
	case inFile:
		none = "no Kafka answers at %s, which --kafka-config names: %w"
	case err == nil && t.Brokers() != "":
		none = "no Kafka answers at %s, which --kafka or WEIR_KAFKA names: %w"
	case err == nil:
		w.ofCluster = true
	case t.Named || t.Env != "" || t.Err() != nil:
		return nil, err
	default:
		found, none = defaultBroker, "no cluster answers at "+t.Address+" and no Kafka at %s: start weir dev, or name one with --job-manager or --kafka: %w"
	}
	w.brokers, w.properties = found, properties
	cl, err := Connect(ctx, found, properties, opts...)
	if err != nil {
		return nil, fmt.Errorf(none, w.brokers, err)
	}
	return cl, nil
}

// open is connect for a topic that must be there.
func (w *where) open(ctx context.Context, topic string) (*kgo.Client, *browse.Topic, error) {
	cl, err := w.connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	t, err := w.topic(ctx, cl, topic)
	if err != nil {
		cl.Close()
	}
	return cl, t, err
}

func (w *where) topic(ctx context.Context, cl *kgo.Client, name string) (*browse.Topic, error) {
	t, err := browse.OpenTopic(ctx, cl, name)
	if errors.Is(err, api.NotFound) {
		err = fmt.Errorf("%w on %s: create it with weir topic create, or check its name with weir topic list",
			err, w.brokers)
	}
	return t, err
}

func createCommand(w *where) *cobra.Command {
	var partitions int32
	var replicas int16
	var config map[string]string
	cmd := &cobra.Command{
		Use: "create TOPIC", Short: "Create a topic", Args: cobra.ExactArgs(1),
		Long:    `Creates a Kafka topic with the given number of partitions and topic settings.`,
		Example: `  weir topic create orders --partitions 8 --config retention.ms=86400000`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if partitions < 1 {
				return fmt.Errorf("--partitions %d: want at least 1", partitions)
			}
			cl, err := w.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			own := map[string]*string{}
			for k, v := range config {
				own[k] = &v
			}
			r, err := kadm.NewClient(cl).CreateTopic(cmd.Context(), partitions, replicas, own, args[0])
			return refusal(args[0], r.ErrMessage, err)
		},
	}
	cmd.Flags().Int32Var(&partitions, "partitions", 4, "number of partitions")
	cmd.Flags().Int16Var(&replicas, "replicas", -1, "replication factor; -1 uses the brokers' default")
	cmd.Flags().StringToStringVar(&config, "config", nil, "topic setting as KEY=VALUE, such as retention.ms=86400000; may be repeated")
	return cmd
}

// refusal is the sentence for what brokers say about a topic.
func refusal(topic, message string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("topic %q exists already: use it as it is, or choose another name", topic)
	}
	if message != "" {
		return fmt.Errorf("topic %q: %s", topic, message)
	}
	return fmt.Errorf("topic %q: %w", topic, err)
}

func deleteCommand(w *where) *cobra.Command {
	return &cobra.Command{
		Use: "delete TOPIC...", Short: "Delete topics", Args: cobra.MinimumNArgs(1),
		Long:    `Deletes topics with all their records. The command does not ask for confirmation.`,
		Example: `  weir topic delete orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, err := w.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			for _, topic := range args { // before any is deleted
				if _, err := w.topic(cmd.Context(), cl, topic); err != nil {
					return err
				}
			}
			all, err := kadm.NewClient(cl).DeleteTopics(cmd.Context(), args...)
			var drops []string
			for _, r := range all.Sorted() {
				err = errors.Join(err, refusal(r.Topic, r.ErrMessage, r.Err))
				if r.Err == nil {
					drops = append(drops, "drop "+catalog.OnTopic(r.Topic).String())
				}
			}
			w.record(cmd, drops)
			return err
		},
	}
}

// record adds drops to the audit log, if the command has a cluster or a lake.
func (w *where) record(cmd *cobra.Command, drops []string) {
	t := *w.target
	t.Named = t.Named || w.ofCluster && t.KnownLake() == "" // the one at the default address
	if len(drops) == 0 || !t.Named && t.KnownLake() == "" {
		return
	}
	lake, err := t.RevealedLake(cmd.Context())
	if err != nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: this is not in the audit log:", err)
		return
	}
	people.Record(cmd, lake, map[string]string{"brokers": w.brokers}, drops...)
}

func listCommand(w *where) *cobra.Command {
	var format cli.Format
	cmd := &cobra.Command{
		Use: "list", Short: "List topics", Args: cobra.NoArgs,
		Long: `Lists the topics with their number of partitions.`,
		Example: `  weir topic list
  weir topic list --kafka kafka:9092`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cl, err := w.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			rows, err := browse.Topics(cmd.Context(), cl)
			if err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), rows, func(w io.Writer) {
				fmt.Fprintln(w, "TOPIC\tPARTITIONS")
				for _, r := range rows {
					fmt.Fprintf(w, "%s\t%d\n", r.Topic, r.Partitions)
				}
			})
		},
	}
	cli.AddFormat(cmd, &format)
	return cmd
}
