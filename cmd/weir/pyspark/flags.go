package pyspark

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/properties"
)

const (
	nameKey       = "spark.app.name"
	masterKey     = "spark.master"
	memoryKey     = "spark.driver.memory"
	filesKey      = "spark.files"
	modulesKey    = "spark.submit.pyFiles"
	deployModeKey = "spark.submit.deployMode"
)

// submitOptions are the options of spark-submit that stand for a setting.
var submitOptions = map[string]string{
	"archives": "spark.archives", "deploy-mode": deployModeKey, "driver-class-path": "spark.driver.extraClassPath",
	"driver-cores": "spark.driver.cores", "driver-memory": memoryKey, "exclude-packages": "spark.jars.excludes",
	"executor-cores": "spark.executor.cores", "executor-memory": "spark.executor.memory", "files": filesKey,
	"jars": "spark.jars", "keytab": "spark.kerberos.keytab", "master": masterKey,
	"num-executors": "spark.executor.instances", "packages": "spark.jars.packages",
	"principal": "spark.kerberos.principal", "py-files": modulesKey, "queue": "spark.yarn.queue",
	"repositories": "spark.jars.repositories", "total-executor-cores": "spark.cores.max",
}

// ownFlags returns the flags of weir run that only a script takes.
func ownFlags() []string {
	return slices.AppendSeq([]string{"conf", "ansi", "lake", "properties-file", "verbose"}, maps.Keys(submitOptions))
}

// sharedFlags are those that a script takes as well as other files.
var sharedFlags = []string{"engine", "name", "python", "env", "job-manager", "tls-ca", "secret-file", "token"}

// AddFlags adds the flags of scripts to weir run.
func AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("engine", "", "what runs a Python file: weir or spark for a PySpark script, or airflow for a DAG "+
		"(default: weir if it imports PySpark and not Airflow)")
	f.StringArray("conf", nil, "setting of a PySpark script, as KEY=VALUE; may be repeated")
	f.Bool("ansi", true, "ANSI mode of a PySpark script; Spark 3 ran scripts as --ansi=false does")
	f.String("lake", "", "folder or URL of a PySpark script's tables (default: that of weir sql)")
	cli.NameVariables(cmd, "lake")

	hidden := pflag.NewFlagSet("spark-submit", pflag.ContinueOnError)
	hidden.String("properties-file", "", "file with settings")
	hidden.Bool("verbose", false, "passed to spark-submit")
	for name, key := range submitOptions {
		hidden.String(name, "", "the setting "+key)
	}
	hidden.VisitAll(func(flag *pflag.Flag) { flag.Hidden = true })
	f.AddFlagSet(hidden)
}

func value(cmd *cobra.Command, flag string) string { return cmd.Flag(flag).Value.String() }

// settings returns those of the command line. As in spark-submit, options override --conf, and that the file.
func settings(cmd *cobra.Command) (file, given map[string]string, err error) {
	file, given = map[string]string{}, map[string]string{}
	if path := value(cmd, "properties-file"); path != "" {
		text, err := charset.ReadFile(path)
		if err != nil {
			return nil, nil, fmt.Errorf("--properties-file: %w", err)
		}
		for _, p := range properties.Parse(string(text)) {
			file[p.Name] = p.Value
		}
	}
	if err := cli.ParsePairs("--conf", cmd.Flag("conf").Value.(pflag.SliceValue).GetSlice(), given); err != nil {
		return nil, nil, err
	}
	keys := map[string]string{"name": nameKey, "ansi": dialect.ANSIKey}
	maps.Copy(keys, submitOptions)
	for flag, key := range keys {
		if cmd.Flags().Changed(flag) {
			given[key] = value(cmd, flag)
		}
	}
	return file, given, nil
}
