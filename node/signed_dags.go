package node

import (
	"fmt"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file checks the signatures of DAGs, whose tasks can run any code. A cluster with --signers accepts DAGs that one
// of those keys has signed. It also accepts unsigned ones, unless the setting dags.require_signature is true.
//
// A signature is verified once, at submission, and only the name of its key is stored, in DAG.SignedBy. The scheduler
// trusts that name, and compares it with the current signers before it starts the process of a task.

// dagSignatures is the setting by which a cluster with signers also refuses unsigned DAGs. It is not a flag, so that it
// can be given to older job managers before an upgrade.
const dagSignatures = "dags.require_signature"

// checkDAGSignatures validates the setting, and warns if there are signers but it is not set.
func (o *Options) checkDAGSignatures() error {
	switch value := o.Settings[dagSignatures]; {
	case value != "" && value != "true" && value != "false":
		return fmt.Errorf("the setting %s is %q: want true or false", dagSignatures, value)
	case value == "true" && len(o.Signers) == 0:
		return fmt.Errorf("the setting %s needs the keys to trust: name them with --signers", dagSignatures)
	case value == "" && len(o.Signers) > 0 && o.Log != nil:
		o.Log.Warn("--signers does not stop unsigned DAGs, whose tasks can run any code: to refuse them, add --set " +
			dagSignatures + "=true")
	}
	return nil
}

// dagSigners returns the values of DAG.SignedBy that may run code, or none if all may.
func (o *Options) dagSigners() []string {
	if len(o.Signers) == 0 || o.Settings[dagSignatures] == "true" {
		return o.Signers
	}
	const unsigned = ""
	return append([]string{unsigned}, o.Signers...)
}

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
