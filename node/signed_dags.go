package node

import (
	"fmt"

	"github.com/weirstream/weir/internal/pack"
	"github.com/weirstream/weir/schedule"
)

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
