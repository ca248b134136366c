package topic

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/textfile"
)

// maxSampleBytes is how much of its standard input weir infer reads.
const maxSampleBytes = 256 << 20

// An inference is a run of weir infer.
type inference struct {
	topic, registry  string
	config, encoding string
	limit            int
	sql              bool
	format           cli.Format

	sampler kafka.Sampler
	sample  infer.Sample
	records int
	bad     int
	why     error // of the first bad record
}

// InferCommand is weir infer.
func InferCommand() *cobra.Command {
	var x inference
	cmd := &cobra.Command{
		Use: "infer [FILE]", Short: "Propose fields from a sample of records", Args: cobra.MaximumNArgs(1),
		Long: `Prints the fields of some records with their types, for the source of a flow or for CREATE TABLE.
It reads the first records of a file or of standard input, as Avro, CSV, JSON objects or an array of them,
or the newest records of a topic. Values in Avro, Protobuf and JSON Schema get the types of their
schemas in the registry. A field that was ever missing or null is optional.`,
		Example: `  weir infer orders.jsonl
  weir infer --topic orders --registry http://registry:8081 --sql`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := x.read(cmd, args); err != nil {
				return err
			}
			if len(x.sample.Fields()) == 0 {
				return cmp.Or(x.why, errors.New("the sample has no record with a field"))
			}
			if x.bad > 0 {
				cmd.PrintErrf("warning: %d of %d records could not be used; the first is %v\n", x.bad, x.records, x.why)
			}
			if x.format == "json" {
				return cli.PrintJSON(cmd.OutOrStdout(), x.columns())
			}
			_, err := io.WriteString(cmd.OutOrStdout(), x.proposal())
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&x.topic, "topic", "", "read this topic in place of a file")
	f.StringVar(&x.registry, "registry", "", "URL of the topic's schema registry, which may contain USER:PASSWORD@")
	f.BoolVar(&x.sampler.Debezium, "debezium", false, "propose the fields of the rows within Debezium's change events")
	f.StringVar(&x.encoding, "encoding", "", "encoding of a file without a byte-order mark, such as windows-1252")
	f.IntVarP(&x.limit, "limit", "n", 1000, "how many records to read")
	f.BoolVar(&x.sql, "sql", false, "print the column list of CREATE TABLE")
	f.String("kafka", "", "bootstrap servers (default: those of the cluster, or "+defaultBroker+")")
	cli.NameVariables(cmd, "kafka")
	AddConfigFlag(f, &x.config)
	cli.AddFormat(cmd, &x.format)
	target.AddFlags(cmd)
	return cmd
}

func (x *inference) read(cmd *cobra.Command, args []string) error {
	switch {
	case x.limit < 1:
		return fmt.Errorf("--limit %d: want at least 1", x.limit)
	case x.topic != "" && len(args) > 0:
		return errors.New("give a file or --topic, not both")
	case x.topic != "":
		return x.readTopic(cmd.Context(), &where{target: target.Find(cmd, "."), config: x.config})
	case x.registry != "":
		return errors.New("--registry needs --topic")
	}
	stdin := bufio.NewReader(cmd.InOrStdin())
	if isAvro, err := x.readAvro(stdin, args); isAvro || err != nil {
		return err
	}
	text, err := x.open(stdin, args)
	if err != nil {
		return err
	}
	return errors.Join(x.readText(cmd.Context(), text), text.Close())
}

// readAvro samples the input if it is an Avro container file.
func (x *inference) readAvro(in *bufio.Reader, args []string) (isAvro bool, err error) {
	if len(args) > 0 && args[0] != "-" {
		file, err := textfile.Open(args[0], "", true)
		if err != nil {
			return false, err
		}
		defer file.Close()
		in = bufio.NewReader(file)
	}
	if head, _ := in.Peek(len(avro.Magic)); string(head) != avro.Magic { // the reader of text meets an error again
		return false, nil
	}
	x.sampler.Format = "avro"
	for value, err := range avro.NewFile(in, "").Values {
		if err == nil {
			err = x.sample.Add(value.Text(nil), value.Type.FieldTypes())
		}
		x.records++
		if err != nil || x.records == x.limit {
			return true, err
		}
	}
	return true, nil
}

func (x *inference) open(stdin io.Reader, args []string) (*textfile.Text, error) {
	if len(args) > 0 && args[0] != "-" {
		return textfile.Open(args[0], x.encoding, false)
	}
	head, err := readHead(stdin, x.limit)
	if err != nil {
		return nil, err
	}
	return textfile.FromBytes(head, x.encoding)
}

// readHead reads a stream, which need not end, until it has had some lines that are JSON objects.
func readHead(from io.Reader, objects int) (head []byte, err error) {
	in := bufio.NewReader(io.LimitReader(from, maxSampleBytes))
	for objects > 0 && err == nil {
		var line []byte
		line, err = in.ReadBytes('\n')
		head = append(head, line...)
		if bytes.HasPrefix(line, []byte("{")) && head[0] == '{' && json.Valid(line) || string(line) == "}\n" {
			objects--
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return head, err
}

func (x *inference) readText(ctx context.Context, text *textfile.Text) error {
	isJSON, err := text.IsJSON()
	if err != nil {
		return err
	}
	o := textfile.Options{Encoding: x.encoding, Cells: !isJSON}
	if isJSON {
		o.JSON = textfile.BySample
	}
	scan, err := text.Scan(o)
	if errors.Is(err, textfile.ErrEmpty) {
		return nil
	}
	if err != nil {
		return err
	}
	if !isJSON {
		x.sampler.Format, x.sample.Dialect = "csv", infer.Table
		return intake.SampleCSV(ctx, scan, csvcodec.FlowRules(), scan.Form.Header, x.limit, &x.sample)
	}
	return scan.Each(ctx, func(value []byte) error {
		x.add(fmt.Sprint("record ", x.records+1), value)
		if x.records == x.limit {
			return textfile.ErrStop
		}
		return nil
	})
}

func (x *inference) readTopic(ctx context.Context, w *where) error {
	cl, t, err := w.open(ctx, x.topic)
	if err != nil {
		return err
	}
	defer cl.Close()
	page, err := t.Messages(ctx, api.MessagesRequest{Limit: x.limit})
	if err != nil {
		return err
	}
	x.sampler.Properties, err = registryProperties(x.registry, w.properties)
	if err != nil {
		return err
	}
	for _, m := range page.Messages {
		if m.Value == nil { // a tombstone
			continue
		}
		if err := x.sampler.Fetch(ctx, m.Value); err != nil {
			return fmt.Errorf("partition %d offset %d: %w: check --registry", m.Partition, m.Offset, err)
		}
		x.add(fmt.Sprintf("partition %d offset %d", m.Partition, m.Offset), m.Value)
	}
	return nil
}

// registryProperties adds a URL to properties. It takes the login out of it, so that no error shows it.
func registryProperties(address string, properties map[string]string) (map[string]string, error) {
	if address == "" {
		return properties, nil
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, errors.New("--registry: want a URL such as http://registry:8081")
	}
	if password, ok := u.User.Password(); ok {
		properties["basic.auth.user.info"] = u.User.Username() + ":" + password
	}
	u.User = nil
	properties["schema.registry.url"] = u.String()
	return properties, nil
}

func (x *inference) add(place string, value []byte) {
	x.records++
	object, types, err := x.sampler.Read(value)
	if err == nil {
		err = x.sample.Add(object, types)
	}
	if err != nil {
		x.bad, x.why = x.bad+1, cmp.Or(x.why, fmt.Errorf("%s: %w", place, err))
	}
}
