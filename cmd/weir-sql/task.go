package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql"
)

// guardTask holds the SQL of a DAG's task to its submitter's grants, although the process has the access of its node.
func guardTask(cmd *cobra.Command, o *sql.Options) {
	_, o.GrantsOnFiles = os.LookupEnv("WEIR_TASK") // a task's env can empty the variable, but not remove it
	chosen := target.Find(cmd, ".")
	lake, address := os.Getenv("WEIR_HOME_LAKE"), os.Getenv("WEIR_HOME_JOB_MANAGER")
	if !o.GrantsOnFiles || lake == o.Lake && (address == "" || address == chosen.Address) {
		return
	}
	home := &target.Target{Cluster: target.Cluster{Address: address, Token: chosen.Token}}
	o.Home, o.HomePerson = lake, people.New(home, clock.Wall()).Me
}
