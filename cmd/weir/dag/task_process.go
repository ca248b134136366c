package dag

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/node/audits"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/web/sqlproc"
)

// TaskCommand runs what a DAG's file says in place of a command. Task managers start it.
func TaskCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "task", Short: "Do one task of a DAG", Hidden: true}
	cmd.PersistentFlags().String("dialect", "", "SQL dialect of the statements, if it is not duckdb")
	cmd.PersistentFlags().Bool("ansi", true, "Spark's ANSI mode")
	cmd.PersistentFlags().String("time-zone", "", "session time zone, if it is not UTC")
	cmd.AddCommand(
		&cobra.Command{Use: "sql FILE", Args: cobra.ExactArgs(1), RunE: sqlTask},
		&cobra.Command{Use: "expect TABLE RULE...", Args: cobra.MinimumNArgs(2), RunE: func(cmd *cobra.Command, args []string) error { return expectTask(cmd, args[0], args[1:]) }},
		&cobra.Command{Use: "audit REQUEST", Args: cobra.ExactArgs(1), RunE: auditTask},
		&cobra.Command{Use: "http", Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return httpTask(cmd.Context(), cmd.OutOrStdout()) }},
	)
	return cmd
}

// sqlFlags returns the flags of weir sql for the language of a task, and for the values that its statements may name:
// the run's day and interval, the DAG's parameters, and those of the task.
func sqlFlags(cmd *cobra.Command) (args []string, err error) {
	all := map[string]string{"day": os.Getenv("WEIR_RUN_DAY"), "start": os.Getenv("WEIR_RUN_START"), "end": os.Getenv("WEIR_RUN_END"), "run": os.Getenv("WEIR_RUN"), "item": os.Getenv("WEIR_ITEM")}
	of := map[string]string{}
	if err := json.Unmarshal([]byte(cmp.Or(os.Getenv("WEIR_PARAMETERS"), "{}")), &of); err != nil {
		return nil, fmt.Errorf("WEIR_PARAMETERS: %w", err)
	}
	maps.Copy(all, of)
	for _, e := range os.Environ() {
		if k, v, _ := strings.Cut(e, "="); strings.HasPrefix(k, schedule.ParamPrefix) {
			all[strings.TrimPrefix(k, schedule.ParamPrefix)] = v
		}
	}
	for _, k := range slices.Sorted(maps.Keys(all)) {
		args = append(args, "--param", k+"="+all[k])
	}
	for _, name := range []string{"dialect", "ansi", "time-zone"} {
		if f := cmd.Flag(name); f.Changed {
			args = append(args, "--"+name+"="+f.Value.String())
		}
	}
	return args, nil
}

func sqlTask(cmd *cobra.Command, args []string) error {
	params, err := sqlFlags(cmd)
	if err != nil {
		return err
	}
	return process.RunSQL(cmd, append([]string{"--file", args[0], "--once", os.Getenv("WEIR_ONCE"), "--only-script"}, params...))
}

// auditTask belongs to no DAG. The leader starts it to audit a view.
func auditTask(cmd *cobra.Command, args []string) error {
	exe, _ := sqlproc.Executable() // without it, the audit says what it has not checked
	return audits.RunTask(cmd.Context(), args[0], exe)
}

// expectTask asks whether rules hold for a table, and fails with those that do not.
func expectTask(cmd *cobra.Command, table string, rules []string) error {
	exe, err := sqlproc.Executable()
	if err != nil {
		return err
	}
	params, err := sqlFlags(cmd)
	if err != nil {
		return err
	}
	columns := make([]string, len(rules))
	for i, r := range rules {
		columns[i] = fmt.Sprintf("(%s) AS r%d", r, i)
	}
	names := strings.FieldsFunc(table, func(r rune) bool { return r == '/' || r == '.' })
	quote := `"`
	if cmd.Flag("dialect").Value.String() == "spark" {
		quote = "`"
	}
	for i := range names {
		names[i] = quote + strings.ReplaceAll(names[i], quote, quote+quote) + quote
	}
	var out, why bytes.Buffer
	ask := exec.CommandContext(cmd.Context(), exe, append([]string{"--output", "json", "SELECT " + strings.Join(columns, ", ") + " FROM " + strings.Join(names, ".") + " LIMIT 2"}, params...)...)
	ask.Stdout, ask.Stderr = &out, &why
	if err := ask.Run(); err != nil {
		return fmt.Errorf("table %s could not be asked: %s", table, strings.TrimSpace(strings.TrimPrefix(why.String(), "weir sql: ")))
	}
	fmt.Fprint(cmd.ErrOrStderr(), why.String())
	answers, err := ruleAnswers(&out)
	if err != nil {
		return fmt.Errorf("table %s: %s: %w", table, strings.Join(rules, "; "), err)
	}
	var broken []string
	for i, r := range rules {
		holds := answers[fmt.Sprintf("r%d", i)] == true
		fmt.Fprintf(cmd.OutOrStdout(), "%-6s %s\n", map[bool]string{true: "holds", false: "BROKEN"}[holds], r)
		if !holds {
			broken = append(broken, r)
		}
	}
	if len(broken) > 0 {
		return fmt.Errorf("table %s: %s", table, strings.Join(broken, "; "))
	}
	return nil
}

var errRowRule = errors.New("a rule must give one answer for the whole table, not one for each row: " +
	"count the rows that violate the condition, as in count_if(id <= 3) = 0")

// ruleAnswers reads the result of the query for the rules, which must be a single JSON row.
func ruleAnswers(rows io.Reader) (answers map[string]any, err error) {
	d := json.NewDecoder(rows)
	if err = d.Decode(&answers); errors.Is(err, io.EOF) || err == nil && d.More() {
		return nil, errRowRule
	}
	return answers, err
}

// httpTask sends one request and fails unless it is taken.
func httpTask(ctx context.Context, out io.Writer) error {
	body := os.Getenv("WEIR_HTTP_BODY")
	method := cmp.Or(os.Getenv("WEIR_HTTP_METHOD"), map[bool]string{true: "POST", false: "GET"}[body != ""])
	req, err := http.NewRequestWithContext(ctx, method, os.Getenv("WEIR_HTTP_URL"), strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Idempotency-Key", fmt.Sprintf("%.16x", sha256.Sum256([]byte(os.Getenv("WEIR_ONCE")))))
	for _, e := range os.Environ() {
		if k, v, _ := strings.Cut(e, "="); strings.HasPrefix(k, "WEIR_HTTP_HEADER_") {
			req.Header.Set(strings.TrimPrefix(k, "WEIR_HTTP_HEADER_"), v)
		}
	}
	resp, err := webclient.New().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s\n%s\n", resp.Status, answer)
	if resp.StatusCode >= 300 {
		return errors.New("it answered " + resp.Status)
	}
	if json.Valid(answer) && len(answer) <= schedule.MaxResult && os.Getenv("WEIR_ANSWER") != "" {
		b, err := json.Marshal(schedule.Answer{Result: answer})
		if err != nil {
			return err
		}
		return os.WriteFile(os.Getenv("WEIR_ANSWER"), b, 0o600)
	}
	return nil
}
