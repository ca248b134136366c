package pyspark

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	launcher "github.com/weirstream/weir/cmd/weir/pyspark/weir_launcher"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/web/sqlproc"
)

// launch replaces this process by Python, so that the script has its terminal, its signals and its exit code.
func launch(cmd *cobra.Command, args []string, o launcher.Order, requirements string) (err error) {
	if err := configure(&o, args[0]); err != nil {
		return err
	}
	if o.Server, err = serverCommand(cmd, args[0], o.Conf); err != nil {
		return err
	}
	interpreter := interpreterOf(cmd, o.Conf)
	python, err := exec.LookPath(interpreter)
	if err != nil {
		return fmt.Errorf("a PySpark script needs Python: install python3, or name an interpreter with --python: %w", err)
	}
	dir, err := o.Unpack(interpreter, requirements)
	defer os.RemoveAll(dir) // or the launcher does
	if err != nil {
		return err
	}
	if err := os.Setenv("PYTHONHASHSEED", "0"); err != nil { // as spark-submit does
		return err
	}
	err = syscall.Exec(python, append([]string{python, "-u", dir}, args...), os.Environ())
	return fmt.Errorf("%s did not start: %w", python, err)
}

// interpreterOf returns the interpreter of a script.
func interpreterOf(cmd *cobra.Command, conf map[string]string) string {
	prepared := os.Getenv(udf.InterpreterVariable)
	return cmp.Or(value(cmd, "python"), prepared, conf["spark.pyspark.python"], os.Getenv("PYSPARK_PYTHON"), "python3")
}

// configure applies or refuses the settings on which spark-submit itself acts.
func configure(o *launcher.Order, script string) error {
	for _, option := range []string{"archives", "keytab", "principal"} {
		if key := submitOptions[option]; o.Conf[key] != "" {
			return fmt.Errorf("--%s (%s) is not supported: remove it, or use --engine spark", option, key)
		}
	}
	resolved, scriptErr := filepath.EvalSymlinks(script)
	modules, modulesErr := localFiles("--py-files", o.Conf[modulesKey])
	files, filesErr := localFiles("--files", o.Conf[filesKey])
	if err := errors.Join(scriptErr, modulesErr, filesErr); err != nil {
		return err
	}
	o.Path = []string{filepath.Dir(cli.AbsPath(resolved))}
	for _, path := range modules {
		if filepath.Ext(path) == ".py" {
			path = filepath.Dir(path)
		}
		o.Path = append(o.Path, path)
	}
	if files != nil {
		o.Conf[filesKey] = strings.Join(files, ",")
	}
	o.Conf[nameKey] = cmp.Or(o.Conf[nameKey], filepath.Base(script))
	o.Conf[masterKey], o.Conf["spark.app.id"] = "local[*]", fmt.Sprint("local-", clock.Wall().Now().UnixMilli())
	return nil
}

// localFiles returns the absolute paths of a list with commas.
func localFiles(flag, list string) (paths []string, err error) {
	for path := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		path = strings.TrimPrefix(strings.TrimPrefix(strings.TrimSpace(path), "file:"), "local:")
		if _, err := os.Stat(path); err != nil {
			return nil, fmt.Errorf("%s takes files on this machine: %w", flag, err)
		}
		paths = append(paths, cli.AbsPath(path))
	}
	return paths, nil
}

func serverCommand(cmd *cobra.Command, script string, conf map[string]string) ([]string, error) {
	program, err := sqlproc.Executable()
	if err != nil {
		return nil, err
	}
	zone := conf[dialect.ZoneKey]
	if zone == "" {
		if zone, err = machineZone(); err != nil {
			return nil, err
		}
	}
	words := []string{program, "--spark-private", "--spark-script=" + cli.AbsPath(script)}
	words = append(words, "--dialect=spark", "--time-zone="+zone)
	if size := conf[memoryKey]; size != "" {
		m := regexp.MustCompile(`^(\d+)(?:([KMGT])B?)?$`).FindStringSubmatch(strings.ToUpper(size))
		if m == nil {
			return nil, fmt.Errorf("--driver-memory %s: want a size such as 4g", size)
		}
		words = append(words, "--memory="+m[1]+cmp.Or(m[2], "M")+"iB")
	}
	return append(words, process.SQLFlags(cmd, nil)...), nil
}

// machineZone returns the name of the time zone that Spark would use. Package time does not keep it.
func machineZone() (string, error) {
	name, set := os.LookupEnv("TZ")
	if !set {
		name = "/etc/localtime"
	}
	if name = strings.TrimPrefix(name, ":"); !filepath.IsAbs(name) {
		return cmp.Or(name, "UTC"), nil
	}
	file, _ := filepath.EvalSymlinks(name) // without the file, local time is UTC
	if _, zone, found := strings.Cut(file, "/zoneinfo/"); found {
		return strings.TrimPrefix(zone, "posix/"), nil
	}
	if short, _ := clock.Wall().Now().Local().Zone(); short == "UTC" {
		return short, nil
	}
	return "", fmt.Errorf("the time zone in %s has no name: set TZ to one such as Europe/Oslo", name)
}
