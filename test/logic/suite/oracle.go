package suite

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// A request is one line of the input of Oracle.java.
type request struct {
	SQL         string            `json:"sql"`
	NonANSI     bool              `json:"nonANSI"`
	Zone        string            `json:"zone"`
	Tables      map[string]string `json:"tables"` // a query for each name
	PerRow      bool              `json:"perRow"`
	AnalyzeOnly bool              `json:"analyzeOnly"`
}

func requestOf(c *Case) request {
	r := request{SQL: c.Text, NonANSI: c.NonANSI, Zone: c.Zone, AnalyzeOnly: c.Kind == Schema}
	if c.Kind == Expr {
		r.SQL, r.PerRow = fmt.Sprintf("SELECT %s AS v FROM %s", c.Text, c.From.Name), true
	}
	r.Tables = map[string]string{}
	for name, t := range c.File.Tables {
		r.Tables[name] = t.Query
	}
	return r
}

// Spark returns the judge that asks real Spark.
func Spark(t testing.TB) Judge {
	return func(cases []*Case) ([]Answer, error) {
		var requests bytes.Buffer
		for _, c := range cases {
			must(t, json.NewEncoder(&requests).Encode(requestOf(c)))
		}
		cmd := oracleCommand(t)
		cmd.Stdin, cmd.Stderr = &requests, t.Output()
		output, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("the oracle has failed: %w", err)
		}
		answers, lines := make([]Answer, len(cases)), json.NewDecoder(bytes.NewReader(output))
		for i, c := range cases {
			var a struct {
				Answer
				Message string
			}
			if err := lines.Decode(&a); err != nil {
				return nil, fmt.Errorf("%s: the oracle has no answer: %w", c.where(), err)
			}
			if a.Phase == "setup" {
				return nil, fmt.Errorf("%s: the oracle cannot run %s: %s", c.where(), c.Text, a.Message)
			}
			if c.Kind == Expr && a.Columns != nil {
				a.Columns[0].Name = ""
			}
			answers[i] = a.Answer
		}
		return answers, nil
	}
}

// oracleCommand returns the command in WEIR_SPARK_ORACLE, or else one that starts Spark from WEIR_SPARK.
func oracleCommand(t testing.TB) *exec.Cmd {
	if words := strings.Fields(os.Getenv("WEIR_SPARK_ORACLE")); len(words) > 0 {
		return exec.CommandContext(t.Context(), words[0], words[1:]...)
	}
	jars, err := filepath.Glob(filepath.Join(os.Getenv("WEIR_SPARK"), "venv/lib/*/site-packages/pyspark/jars"))
	if err != nil || jars == nil {
		testenv.Missing(t, "run deploy/real/spark.sh, and set WEIR_SPARK to the folder .real/spark")
	}
	args := []string{
		"-Xmx2g", "-Xss8m", "-XX:TieredStopAtLevel=1", "-XX:ReservedCodeCacheSize=300m", "-XX:+UseSerialGC",
		"-Duser.timezone=UTC", "-Dfile.encoding=UTF-8", "-cp", jars[0] + "/*",
	}
	for _, name := range []string{"sun.nio.ch", "java.nio", "sun.util.calendar", "java.lang.invoke"} {
		args = append(args, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
	}
	args = append(args, filepath.Join(testenv.Root(t), "test/logic/testdata/Oracle.java"))
	// Weir follows Java 17 where later versions give other answers, as for \b in a regular expression.
	folder, err := exec.CommandContext(t.Context(), filepath.Join(testenv.Root(t), "deploy/real/older.sh"), "java").Output()
	if err != nil {
		testenv.Missing(t, "deploy/real/older.sh java failed: %v", err)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(strings.TrimSpace(string(folder)), "java"), args...)
	cmd.Dir = t.TempDir()
	return cmd
}
