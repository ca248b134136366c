package main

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
	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/internal/pack"
)

func inspectCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "inspect", Short: "Print Weir's own formats: manifest, state, frames, raft, delta, pack, inbox"}
	cmd.AddCommand(
		inspector("manifest FILE", "Print a checkpoint's manifest", inspectManifest),
		inspector("raft DIR", "Print the entries of a Raft log (of a stopped weir)", inspectRaft),
		inspector("state FILE | DIR", "Print the rows of a sorted file (.sst), or of the checkpoint in a folder", inspectState),
		inspector("frames FILE", "Print the frames of a recorded connection", inspectFrames),
		inspector("delta TABLE", "Print what a Delta table's log says of its newest version", table.Inspect),
		inspector("pack FILE", "Print the manifest of a pack", inspectPack),
		inspector("inbox DIR", "Print what a webhook brought and no checkpoint has for good", inspectInbox),
	)
	return cmd
}

func inspector(use, short string, f func(w io.Writer, path string, asJSON bool) error) *cobra.Command {
	var output cli.Format
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1), RunE: func(cmd *cobra.Command, args []string) error {
		if place, _, _ := strings.Cut(args[0], "?"); strings.Contains(place, "://") && cmd.Name() != "delta" { // its options may be keys
			return fmt.Errorf("%s is in a store, and weir inspect %s reads files: copy it to this machine first", place, cmd.Name())
		}
		return f(cmd.OutOrStdout(), args[0], output == "json")
	}}
	cli.AddFormat(cmd, &output)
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
		return orWrongKind(err, path, packFile)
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
