package faults

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/testenv"
)

// startMinIO starts an S3 server on loopback whose only user is "writer", and returns its address and a client.
func startMinIO(t *testing.T) (string, *minio.Client) {
	t.Helper()
	program, err := exec.LookPath("minio")
	if err != nil {
		testenv.Missing(t, "MinIO is not installed (minio-server in conda-forge); .ci/long runs this test: %v", err)
	}
	dir, addr := t.TempDir(), e2e.FreeAddr(t)
	cmd := exec.Command(program, "server", "--quiet", "--address", addr, filepath.Join(dir, "objects"))
	cmd.Env = []string{"HOME=" + dir, "MINIO_ROOT_USER=writer", "MINIO_ROOT_PASSWORD=" + e2e.S3Secret,
		"MINIO_REGION=here",
		"MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	server, err := servertest.Start(cmd, filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Kill)
	s3, err := minio.New(addr,
		&minio.Options{Creds: credentials.NewStaticV4("writer", e2e.S3Secret, ""), Region: "here"})
	if err != nil {
		t.Fatal(err)
	}
	e2e.Eventually(t, "MinIO answers", func() bool {
		_, err := s3.ListBuckets(t.Context())
		return err == nil
	})
	return addr, s3
}

// TestMinIO has what SeaweedFS does not show: old versions, and Object Lock.
func TestMinIO(t *testing.T) {
	slowtest.Long(t)
	t.Parallel()
	addr, s3 := startMinIO(t)
	keys := e2e.WithKeys("writer", e2e.S3Secret)
	for _, bucket := range []string{"versioned", "locked"} {
		t.Run(bucket, func(t *testing.T) {
			t.Parallel()
			isLocked := bucket == "locked"
			makeVersionedBucket(t, s3, bucket, isLocked)
			to := e2e.S3URL(addr, bucket+"/store")
			s := e2e.LaunchIn(t, keys, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"),
				"--set", "backup.to="+to, "--set", "backup.interval_ms=200")
			s.AwaitPing(t)
			c := e2e.Dial(t, s.Addr)
			private, _ := c.Must(t, "EAPPEND", "user", "Moved", "PAYLOAD", "private").Get("event_id")
			c.Must(t, "EAPPEND", "user", "Left", "PAYLOAD", "public")
			e2e.Eventually(t, "the archive has the event", func() bool {
				code, stdout, _ := e2e.RunToolIn(t, keys, "verify", "--dir", to)
				return code == 0 && strings.Contains(stdout, " 2 events")
			})

			position, _ := c.Must(t, "EERASE", private.Text()).Get("position")
			// The lock keeps the old versions, and both proofs must go on naming them.
			want, wantReason := 0, ""
			if isLocked {
				want, wantReason = 3, "can't be deleted"
			}
			e2e.Eventually(t, "the purge has ended", func() bool {
				reason, _ := c.Must(t, "EDELETED", position.Text(), "ERASED").Get("erased_reason")
				return strings.Contains(reason.Text(), wantReason) && (reason.Text() != "") == isLocked
			})
			e2e.WantToolIn(t, keys, 0, "the archive has the warning versions", "status", "--address", s.Addr)
			s.Stop(t)
			e2e.WantToolIn(t, keys, want, "", "verify", "--dir", to, "--erased", position.Text())

			restored := filepath.Join(t.TempDir(), "restored")
			e2e.WantToolIn(t, keys, 0, "", "restore", to, restored)
			events := e2e.Dial(t, e2e.Start(t, restored).Addr).Must(t, "ESCAN", "user", "-", "+").String()
			if !strings.Contains(events, "public") || strings.Contains(events, "private") {
				t.Errorf("the restored store has %s", events)
			}
		})
	}
}

func makeVersionedBucket(t *testing.T, s3 *minio.Client, bucket string, isLocked bool) {
	t.Helper()
	err := s3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{ObjectLocking: isLocked})
	if err == nil && isLocked {
		mode, validity, unit := minio.Compliance, uint(1), minio.Days
		err = s3.SetObjectLockConfig(t.Context(), bucket, &mode, &validity, &unit)
	} else if err == nil {
		err = s3.EnableVersioning(t.Context(), bucket)
	}
	if err != nil {
		t.Fatal(err)
	}
}
