package topic

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/weir/cli"
)

// maxLine is the longest line that Write takes.
const maxLine = 16 << 20

// WriteOptions configures Write.
type WriteOptions struct {
	Topic     string
	Separator string        // between the key and the value of a line; empty if lines have no key
	MaxBytes  int           // of a record
	Patience  time.Duration // how long to wait for a broker that takes no record
}

func writeCommand(w *where) *cobra.Command {
	var separator string
	var format cli.Format
	cmd := &cobra.Command{
		Use: "write TOPIC", Aliases: []string{"produce"}, Short: "Write lines of standard input to a topic", Args: cobra.ExactArgs(1),
		Long: `Writes each line of standard input to the topic as one record, and prints how many records were
written.`,
		Example: `  weir topic write orders < orders.jsonl
  printf 'eu:{"id":1}\n' | weir topic write orders --key-separator :`,
		RunE: func(cmd *cobra.Command, args []string) error {
			cl, _, err := w.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			most, err := largest(cmd.Context(), cl, args[0])
			cl.Close()
			if err == nil {
				cl, err = w.connect(cmd.Context(), kgo.ProducerBatchMaxBytes(int32(most)))
			}
			if err != nil {
				return err
			}
			defer cl.Close()
			n, err := Write(cmd.Context(), cl, cmd.InOrStdin(), WriteOptions{
				Topic: args[0], Separator: strings.ReplaceAll(separator, `\t`, "\t"),
				MaxBytes: most, Patience: time.Minute,
			})
			if err != nil {
				return fmt.Errorf("topic %q: %w; %d records are written", args[0], err, n)
			}
			return format.Print(cmd.OutOrStdout(), map[string]int{"written": n}, func(w io.Writer) { fmt.Fprintf(w, "%d records written\n", n) })
		},
	}
	cli.AddFormat(cmd, &format)
	cmd.Flags().StringVar(&separator, "key-separator", "", `separator between the key and the value in each line, such as : or \t; without it, records have no key`)
	return cmd
}

// largest is how many bytes a topic takes at once.
func largest(ctx context.Context, cl *kgo.Client, topic string) (int, error) {
	const setting = "max.message.bytes"
	configs, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, topic)
	for _, r := range configs {
		for _, c := range r.Configs {
			if n, bad := strconv.Atoi(c.MaybeValue()); c.Key == setting && bad == nil {
				return min(n, maxLine), nil
			}
		}
	}
	return 1 << 20, err // as Kafka does where it is not told
}

// Write writes each line of r as a record, and returns how many the broker has acknowledged.
func Write(ctx context.Context, cl *kgo.Client, r io.Reader, o WriteOptions) (int, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var mu sync.Mutex
	var sent, written int
	var failed error // the first failure
	idle := time.AfterFunc(o.Patience, func() {
		mu.Lock()
		defer mu.Unlock()
		if sent > written {
			giveUp(fmt.Errorf("no broker took a record for %v", o.Patience))
		}
	})
	defer idle.Stop()
	done := func(_ *kgo.Record, err error) {
		mu.Lock()
		defer mu.Unlock()
		idle.Reset(o.Patience)
		if err == nil {
			written++
		} else if failed == nil {
			failed = err
		}
	}
	stopped := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return failed != nil
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	var err error
	for n := 1; lines.Scan() && !stopped(); n++ {
		const around = 100 // bytes of a batch besides its only record
		if size := len(lines.Bytes()); size+around > o.MaxBytes {
			err = fmt.Errorf("line %d has %d bytes, more than the topic takes: its setting max.message.bytes is %d", n, size, o.MaxBytes)
			break
		}
		rec := &kgo.Record{Topic: o.Topic, Value: bytes.Clone(lines.Bytes())}
		if o.Separator != "" {
			var ok bool
			if rec.Key, rec.Value, ok = bytes.Cut(rec.Value, []byte(o.Separator)); !ok {
				err = fmt.Errorf("line %d has no %q after a key", n, o.Separator)
				break
			}
		}
		mu.Lock()
		if sent++; sent == written+1 {
			idle.Reset(o.Patience)
		}
		mu.Unlock()
		cl.Produce(ctx, rec, done)
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		err = fmt.Errorf("a line is longer than %d MiB", maxLine>>20)
	} else if err == nil {
		err = lines.Err()
	}
	err = errors.Join(cl.Flush(ctx), err)
	mu.Lock()
	defer mu.Unlock()
	if failed != nil {
		err = failed
	}
	if gone := context.Cause(ctx); gone != nil {
		err = gone
	}
	return written, err
}
