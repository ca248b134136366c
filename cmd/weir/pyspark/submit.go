package pyspark

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/child"
)

const (
	metastoreKey = "spark.hadoop.hive.metastore.uris"
	catalogKey   = "spark.sql.catalogImplementation"
)

// submit runs a script with spark-submit, which gets the lake's catalog as its metastore. file has the settings of
// --properties-file. Those may be secrets, and stay off the command line.
func submit(cmd *cobra.Command, args []string, conf, file map[string]string) error {
	program := "spark-submit"
	if home := os.Getenv("SPARK_HOME"); home != "" {
		program = filepath.Join(home, "bin", program)
	}
	if _, err := exec.LookPath(program); err != nil {
		return fmt.Errorf("--engine spark needs Spark: put spark-submit on the PATH, or set SPARK_HOME: %w", err)
	}
	conf[catalogKey] = cmp.Or(conf[catalogKey], "hive")
	if conf[catalogKey] == "hive" && conf[metastoreKey] == "" {
		if conf[deployModeKey] == "cluster" {
			return fmt.Errorf("in cluster mode, Spark needs a metastore that it can reach: add --conf %s=thrift://HOST:9083",
				metastoreKey)
		}
		lake, err := target.Find(cmd, ".").Lake(cmd.Context())
		if err != nil {
			return err
		}
		if lake = cli.WithoutOptions(lake); !strings.Contains(lake, "://") {
			lake = "file:" + cli.AbsPath(lake)
		}
		conf["spark.sql.warehouse.dir"] = strings.Replace(lake, "s3://", "s3a://", 1)
		address, stop, err := serveCatalog(cmd)
		if err != nil {
			return err
		}
		defer stop()
		conf[metastoreKey] = address
	}
	if python := value(cmd, "python"); python != "" {
		conf["spark.pyspark.python"] = python
	}
	var words []string
	if path := value(cmd, "properties-file"); path != "" {
		words = append(words, "--properties-file", path)
	}
	if value(cmd, "verbose") == "true" {
		words = append(words, "--verbose")
	}
	for _, key := range slices.Sorted(maps.Keys(conf)) {
		if old, ok := file[key]; !ok || old != conf[key] {
			words = append(words, "--conf", key+"="+conf[key])
		}
	}
	ctx, stop := cli.UntilEnd(cmd.Context())
	defer stop()
	run := exec.CommandContext(ctx, program, append(words, args...)...)
	run.Stdin, run.Stdout, run.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	run.Cancel = func() error { return run.Process.Signal(syscall.SIGTERM) }
	return process.Foreground(run)
}

// serveCatalog runs weir catalog serve on the loopback interface, until stop is called.
func serveCatalog(cmd *cobra.Command) (address string, stop func(), err error) {
	weir, err := os.Executable()
	if err != nil {
		return "", nil, err
	}
	run := exec.Command(weir, "catalog", "serve", "--listen=127.0.0.1:0")
	run.Args = append(run.Args, process.SQLFlags(cmd, nil)...)
	pipe, err := run.StderrPipe()
	if err != nil {
		return "", nil, err
	}
	server, err := child.Start(run, child.Options{})
	if err != nil {
		return "", nil, err
	}
	for log := bufio.NewReader(pipe); ; {
		line, err := log.ReadString('\n')
		if address, ready := strings.CutPrefix(strings.TrimSpace(line), "ready: "); ready {
			go func() { _, _ = io.Copy(cmd.ErrOrStderr(), log) }()
			return address, func() {
				_ = run.Process.Signal(syscall.SIGTERM) // it has its audit log to write
				_ = server.Wait()
			}, nil
		}
		fmt.Fprint(cmd.ErrOrStderr(), line)
		if err != nil {
			server.Close()
			return "", nil, errors.New("the metastore for Spark did not start")
		}
	}
}
