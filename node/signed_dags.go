package node

import (
	"fmt"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file checks the signatures of DAGs, whose tasks can run any code. A cluster with --signers accepts only DAGs
// that one of those keys has signed.
//
// A signature is verified once, at submission, and only the name of its key is stored, in DAG.SignedBy. The scheduler
// trusts that name, and compares it with the current signers before it starts the process of a task.

// verifyDAG checks the signature of a submitted DAG, and leaves only the name of the key in it. It does so on a
// cluster without signers too, because that cluster may get some later and then relies on the name.
func verifyDAG(d *schedule.DAG, signers []string) error {
	if d.SignedBy != "" || len(d.Signature) > 0 {
		definition, err := d.Signed()
		if err == nil {
			err = pack.VerifyDAG(d.SignedBy, d.Signature, definition)
		}
		if err != nil {
			return fmt.Errorf("the signature of DAG %s is not valid: %w", d.Name, err)
		}
	}
	d.Signature = nil
	return d.CheckSigner(signers)
}
