package minicluster

import (
	"os"
	"testing"

	"github.com/weirstream/weir/internal/failpoint"
)

// planted are the bugs that the simulation must find: guards that are switched off, and
// cures that a driver does without. Options aim at what the bug needs.
var planted = []struct {
	guard failpoint.Guard
	aim   Options
	rare  bool // not with -short

	// skip is the number of seeds of a range that are tried last, because the seed after them is known to find the
	// bug. If it no longer does, the search only takes longer.
	skip uint64
}{
	{guard: failpoint.TxnCheck},
	{guard: failpoint.Alignment},
	{guard: failpoint.AckChain},
	{guard: failpoint.Handover, aim: Options{Unrest: 5}},
	{aim: Options{Without: TriggerTellsComplete, Older: 1, Loss: 150}, skip: 13},
	{aim: Options{Without: TriggerStarts, Loss: 150}, skip: 53},
	{aim: Options{Without: StartOnce, Loss: 150}},
	{aim: Options{Without: FailedAgain, Loss: 300, Peace: true}},
	{aim: Options{Without: EndedAgain, Loss: 150}},
	{aim: Options{Without: LateDeploy, Loss: 150, User: true, Hurry: 8}},
	{aim: Options{Without: CutToPart}, rare: true},
	{aim: Options{Without: CancelGoesOn, User: true, Hurry: 3, Fickle: true, Unrest: 5}, rare: true},
	{aim: Options{Without: ResumedStays, User: true, Fickle: true}},
	{aim: Options{Without: SavepointsStay, User: true}},
	{aim: Options{Without: OwnNumbers, User: true}, skip: 22},
	{aim: Options{Without: OwnIDs, Unrest: 1, Drowsy: true}, skip: 22},
	{aim: Options{Without: LostGoes, Unrest: 2}, skip: 10},
	{aim: Options{Without: LeaseEnds, User: true, Hurry: 8, Unrest: 1, Long: 100}, rare: true},
	{aim: Options{Without: OneLease, Unrest: 3, Long: 10}},
	{aim: Options{Without: TermFence, Unrest: 5}},
	{aim: Options{Without: HandoverWaits, User: true, Hurry: 3}},
	{aim: Options{Without: MovedWaits, Restless: true, Peace: true, Unrest: 1}, skip: 33},
	{aim: Options{Without: MovedWaits, Moving: true, Peace: true, Unrest: 1}},
	{aim: Options{Without: SinksWait, Restless: true}, skip: 45},
	{aim: Options{Without: WholeRegion, Brittle: true}},
	{aim: Options{Without: RegionWaits, Brittle: true}, skip: 10},
	{aim: Options{Without: RegionTells, Brittle: true, Loss: 150}, skip: 75},
	{guard: failpoint.Journal, aim: Options{Disasters: true}},
	{aim: Options{Without: CommitWaits, Disasters: true}},
	{aim: Options{Without: FinishWaits, Disasters: true}},
	{aim: Options{Without: DeployWaits, Disasters: true}},
	{aim: Options{Without: StartWaits, Disasters: true, Drowsy: true}},
	{aim: Options{Without: SweepWaits, User: true, Fickle: true}, skip: 14},
	{aim: Options{Without: EpochsSkipped, Disasters: true}},
	{aim: Options{Without: OwnerFenced, Disasters: true}},
	{aim: Options{Without: ChangesTold, Idle: true}},
	{aim: Options{Without: FreshAnswers, Idle: true, Peace: true}},
	{aim: Options{Without: ProbeTellsFinished, Idle: true, Peace: true}},
	{aim: Options{Without: OlderUnprobed, Older: 2}},
	{aim: Options{Without: FinishWithheld, Disasters: true}},
	{aim: Options{Without: WriteWaits, Idle: true, Disasters: true}, skip: 8},
	{aim: Options{Without: FencersHeld, Idle: true, Disasters: true}, skip: 9},
	{aim: Options{Without: IdleSwept, Idle: true}},
}

// At least 9 of 10 ranges of 200 seeds find each planted bug. Without WEIR_SIM_SEEDS it is
// enough that one of the first 1,000 does, which fails as surely where a bug is not found.
func TestSimulationFindsPlantedBugs(t *testing.T) {
	ranges, seeds, want := uint64(1), uint64(1000), 1
	if os.Getenv(envSeeds) != "" {
		ranges, seeds, want = 10, 200, 9
	}
	for _, p := range planted {
		if p.rare && testing.Short() {
			continue
		}
		t.Run(string(p.guard)+string(p.aim.Without), func(t *testing.T) {
			if p.guard == "" {
				t.Parallel()
			} else {
				defer failpoint.SwitchOff(p.guard)()
			}
			found, ran, last := 0, 0, error(nil)
			for k := range ranges {
				for i := range seeds {
					ran++
					p.aim.Seed = 1 + k*seeds + (p.skip+i)%seeds
					if _, err := Run(p.aim); err != nil {
						found, last = found+1, err
						break
					}
				}
			}
			if found < want {
				t.Errorf("%d of %d ranges of %d seeds found it, want %d", found, ranges, seeds, want)
			}
			t.Logf("%d of %d ranges found it, after %d seeds; the last: %.160v", found, ranges, ran, last)
		})
	}
}
