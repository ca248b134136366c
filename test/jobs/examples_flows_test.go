package jobs

import (
	"testing"

	"github.com/weirstream/weir/flow/flowtest"
)

const flowExamples = "../../examples/flows/"

// Every example flow passes its own tests.
func TestExamples(t *testing.T) { flowtest.Files(t, flowExamples+"*.yaml") }
