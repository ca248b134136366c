package migrate

// A Go pack is a program, and only its checkpoints are data. Their schemas are stored with them, so a job that is built
// again reads them. What is left to convert is the manifest of a pack that does not say which protocol it speaks.

const (
	// protocolOf050 is that of release 0.5.0, the last whose manifests had none.
	protocolOf050 = 22
	// linkedSince050 is a package that every job of 0.5.0 is linked with, and no job of an earlier release.
	linkedSince050 = "github.com/weirstream/weir/internal/radix"
)

// PackProtocol returns the protocol version of the engine in a Go pack, or 0 if that is older than 0.5.0. stated is
// the version in its manifest, and code the manifest's checksums by import path.
func PackProtocol(stated int, code map[string]string) int {
	if stated == 0 && code[linkedSince050] != "" {
		return protocolOf050
	}
	return stated
}
