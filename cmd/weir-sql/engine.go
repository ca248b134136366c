package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

// An engine is what runs statements.
type engine string

func (e *engine) Set(text string) error {
	if text != "duckdb" && text != "spark" {
		return errors.New("want duckdb or spark")
	}
	*e = engine(text)
	return nil
}

func (e *engine) String() string { return string(*e) }

// Type names the value in the help.
func (e *engine) Type() string { return "engine" }

// address returns where the Spark is that runs the statements, nothing if none does.
func (e *engine) address(cmd *cobra.Command, remote string) (string, error) {
	if *e != "spark" {
		if remote != "" {
			return "", errors.New("--remote is the address of a Spark, which runs statements with --engine spark")
		}
		return "", nil
	}
	for _, name := range []string{"listen", "spark-listen", "memory", "threads", "temp", "once"} {
		if cmd.Flags().Changed(name) {
			return "", fmt.Errorf("--%s is of --engine duckdb alone: Spark has its own settings", name)
		}
	}
	if remote = cmp.Or(remote, os.Getenv("SPARK_REMOTE")); remote == "" {
		return "", errors.New("--engine spark needs the address of a Spark Connect server: --remote sc://HOST:15002, or SPARK_REMOTE")
	}
	return remote, nil
}
