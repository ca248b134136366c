package main

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/sql/connect"
)

// sparkCluster returns the cluster that runs streams. A private server reaches it with the command's own credential.
func sparkCluster(cmd *cobra.Command, door *people.Door, private bool) connect.Cluster { return nil }
