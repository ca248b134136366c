package main

import (
	"github.com/weirstream/weir/internal/pack"
	"github.com/weirstream/weir/schedule"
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
