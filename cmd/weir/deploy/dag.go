package main

import (
	"context"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// signDAG signs a DAG with the private key in a file. Without a file, the DAG stays unsigned.
func signDAG(d *schedule.DAG, keyFile string) error {
	if keyFile == "" {
		return nil
	}
	definition, err := d.Signed()
	if err != nil {
		return err
	}
	d.SignedBy, d.Signature, err = pack.SignDAG(keyFile, definition)
	return err
}

// sendDAG submits a DAG. It warns if the DAG runs unsigned code on a cluster that requires signed packs.
func (c *client) sendDAG(ctx context.Context, d schedule.DAG) error {
	err := c.api.SubmitDAG(ctx, d)
	runsCode := slices.ContainsFunc(d.Tasks, func(t schedule.Task) bool { return t.Process != nil })
	if err != nil || d.SignedBy != "" || !runsCode {
		return err
	}
	if me, err := c.api.Me(ctx, api.MeParams{}); err == nil && me.SignedPacks {
		c.said.Linef("warning: DAG %s is not signed, although the cluster has --signers: submit it with --sign KEY. "+
			"The cluster setting dags.require_signature=true refuses unsigned DAGs", d.Name)
	}
	return nil
}
