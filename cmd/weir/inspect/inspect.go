package inspect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/spf13/cobra"
	"go.etcd.io/bbolt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/taskmanager/pack"
)

// Command is weir inspect.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "inspect", Short: "Print Weir's storage formats, for debugging",
		Long: `Prints checkpoint manifests, keyed state, Raft logs and Weir's other stored files in a readable
form. Except for Delta tables, the files must be on this machine.`,
		Example: `  weir inspect pack shop.wj`,
	}
	cmd.AddCommand(
		inspector(inspectManifest, &cobra.Command{
			Use: "manifest FILE", Short: "Print the manifest of a checkpoint",
			Long:    "Prints the manifest of a checkpoint or savepoint, which lists the files of its state.",
			Example: "  weir inspect manifest manifest.json",
		}),
		inspector(inspectRaft, &cobra.Command{
			Use: "raft DIR", Short: "Print the entries of a Raft log",
			Long:    "Prints the entries of a job manager's Raft log. The job manager must be stopped.",
			Example: "  weir inspect raft weir-data/raft",
		}),
		inspector(inspectState, &cobra.Command{
			Use: "state FILE | DIR", Short: "Print the keyed state in a checkpoint",
			Long:    "Prints the rows of one state file (.sst), or of the checkpoint whose manifest.json is in DIR.",
			Example: "  weir inspect state ./checkpoint",
		}),
		inspector(inspectFrames, &cobra.Command{
			Use: "frames FILE", Short: "Print the frames of a recorded connection",
			Long:    "Prints the frames of a recorded connection between task managers, one per line.",
			Example: "  weir inspect frames connection.bin",
		}),
		inspector(table.Inspect, &cobra.Command{
			Use: "delta TABLE", Short: "Print the log state of a Delta table",
			Long:    "Prints what the transaction log records about the newest version of a Delta table.",
			Example: "  weir inspect delta silver.orders",
		}),
		inspector(inspectPack, &cobra.Command{
			Use: "pack FILE", Short: "Print the manifest of a pack",
			Long:    "Prints the manifest of a pack, including the key that signed it.",
			Example: "  weir inspect pack shop.wj",
		}),
		inspector(inspectInbox, &cobra.Command{
			Use: "inbox DIR", Short: "Print the write-ahead log of a webhook source",
			Long:    "Prints the records that a webhook source has received and that no checkpoint covers permanently yet.",
			Example: "  weir inspect inbox ./inbox",
		}),
	)
	return cmd
}

// inspector completes cmd, which has its help, to a command that prints one file or folder with f.
func inspector(f func(w io.Writer, path string, asJSON bool) error, cmd *cobra.Command) *cobra.Command {
	var output cli.Format
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if place, _, _ := strings.Cut(args[0], "?"); strings.Contains(place, "://") && cmd.Name() != "delta" { // its options may be keys
			return fmt.Errorf("%s is in a store, and weir inspect %s reads files: copy it to this machine first", place, cmd.Name())
		}
		return f(cmd.OutOrStdout(), args[0], output == "json")
	}
	cli.AddFormat(cmd, &output)
	if cmd.Name() == "delta" {
		table.AcceptNames(cmd)
	}
	return cmd
}

func inspectInbox(w io.Writer, path string, asJSON bool) error {
	for e, err := range inbox.All(path) {
		if err != nil {
			return err
		}
		if asJSON {
			err = cli.PrintJSON(w, e)
		} else {
			_, err = fmt.Fprintf(w, "%d  %s  %s\n", e.Number, time.UnixMicro(e.At).UTC().Format(time.RFC3339Nano), e.Record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func inspectManifest(w io.Writer, path string, asJSON bool) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	m, err := checkpoint.Decode(b)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if asJSON {
		return cli.PrintJSON(w, m)
	}
	total, fresh := m.Bytes()
	fmt.Fprintf(w, "epoch %d of pipeline %s, %s, job %s, attempt %d, term %d, opened %s\n%d bytes of state, %d new; manifest %s\n\n",
		m.Epoch, m.Pipeline, m.Kind, m.Job, m.Attempt, m.Term, time.UnixMicro(m.TimeMicros).UTC().Format(time.RFC3339Nano), total, fresh, checkpoint.HashOf(b))
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SUBTASK\tGROUPS\tFILES\tROWS\tBYTES\tSPLITS\tCOMMITS\tFINISHED")
	for _, p := range m.Parts {
		rows, bytes, splits := int64(0), int64(0), 0
		for _, f := range p.Files {
			rows, bytes = rows+f.Rows, bytes+f.Length
		}
		for _, o := range p.Operators {
			splits += len(o.Splits)
		}
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%v\n", p.Subtask, p.Groups, len(p.Files), rows, bytes, splits, len(p.Commits), p.Finished)
	}
	fmt.Fprintln(t, "\nSTATE\tID\tKIND\tSCHEMAS")
	for _, s := range m.States {
		fmt.Fprintf(t, "%s/%s\t%d\t%s\t%d\n", s.Operator, s.Name, s.ID, s.Kind, len(s.Schemas))
	}
	return t.Flush()
}

func inspectRaft(w io.Writer, dir string, asJSON bool) error {
	path := filepath.Join(dir, "log.db")
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("%s holds no Raft log: name the raft folder of a weir: %w", dir, err)
	}
	store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{ReadOnly: true, Timeout: time.Second}, MsgpackUseNewTimeFormat: true})
	if err != nil {
		return fmt.Errorf("%s: %w: is its weir still running?", path, err)
	}
	defer store.Close()
	first, err := store.FirstIndex()
	if err != nil {
		return err
	}
	last, err := store.LastIndex()
	if err != nil {
		return err
	}
	for i := first; i <= last && i > 0; i++ {
		var e raft.Log
		if err := store.GetLog(i, &e); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if e.Type != raft.LogCommand {
			continue
		}
		machine, data, err := cluster.Split(e.Data)
		if err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if asJSON {
			line := map[string]any{"index": e.Index, "term": e.Term, "command": json.RawMessage(data)}
			if machine != "" {
				line["machine"] = machine
			}
			if err := json.NewEncoder(w).Encode(line); err != nil {
				return err
			}
			continue
		}
		text := strings.TrimSpace(machine + " " + string(data))
		if len(text) > 200 {
			text = text[:200] + "…"
		}
		fmt.Fprintf(w, "%6d  term %d  %s\n", e.Index, e.Term, text)
	}
	return nil
}

func inspectPack(w io.Writer, path string, asJSON bool) error {
	m, err := pack.Open(path)
	if err != nil {
		return source.OrWrongKind(err, path, source.PackFile)
	}
	by, err := pack.SignedBy(path)
	if err != nil {
		return err
	}
	if asJSON {
		return cli.PrintJSON(w, struct {
			*pack.Manifest
			SignedBy string `json:"signed_by,omitempty"`
		}{m, by})
	}
	fmt.Fprintf(w, "%s from %s, built with %s, %s %s\n", m.Name, m.Package, m.Go, cmp.Or(m.Kind, pack.KindPlugin), m.Sum)
	if by != "" {
		fmt.Fprintf(w, "signed by %s\n", by)
	}
	fmt.Fprintln(w)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "OPERATOR\tTYPE\tCONNECTOR\tSTATES\tROW")
	for _, o := range m.Graph.Operators {
		kind := "-"
		if o.Connector != nil {
			kind = o.Connector.Kind
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%d\t%s\n", o.Name, o.Type, kind, len(o.States), o.Elem)
	}
	return t.Flush()
}
