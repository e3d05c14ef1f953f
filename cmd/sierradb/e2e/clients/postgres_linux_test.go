package clients

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// A postgresServer is a real PostgreSQL on a loopback port, which trusts every user.
type postgresServer struct {
	*servertest.Process
	bin, dir, addr string
	user           *syscall.Credential // nil: that of the test
}

func startPostgres(t *testing.T) *postgresServer {
	p := &postgresServer{bin: e2e.ClientTool(t, "POSTGRES"), dir: t.TempDir(), addr: e2e.FreeAddr(t)}
	if os.Geteuid() == 0 {
		p.leaveRoot(t)
	}
	initdb := p.command("initdb", "-D", "data", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale",
		"--no-sync")
	if said, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, said)
	}
	t.Cleanup(func() {
		if p.Process != nil {
			p.Signal(syscall.SIGQUIT) // after SIGKILL, its shared memory would stay
			<-p.Exited
			if t.Failed() {
				t.Logf("PostgreSQL: %s", p.LastWords())
			}
		}
	})
	p.start(t)
	return p
}

// leaveRoot prepares for the user nobody, because PostgreSQL refuses root. That user may not enter root's folders.
func (p *postgresServer) leaveRoot(t *testing.T) {
	const nobody = 65534
	open := os.TempDir()
	for at := open; at != filepath.Dir(at); at = filepath.Dir(at) {
		if info, err := os.Stat(at); err == nil && info.Mode()&0o001 == 0 {
			open = filepath.Dir(at)
		}
	}
	dir, err := os.MkdirTemp(open, "sierradb-postgres-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	if err := os.Chown(dir, nobody, nobody); err != nil {
		t.Fatal(err)
	}
	p.dir = dir
	p.user = &syscall.Credential{Uid: nobody, Gid: nobody}
}

func (p *postgresServer) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Dir = p.dir
	cmd.Env = []string{"LC_ALL=C"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.user}
	return cmd
}

// start waits until the server is ready. After a kill, the server refuses to start until its old children have ended.
func (p *postgresServer) start(t *testing.T) {
	host, port, _ := net.SplitHostPort(p.addr)
	awaitModels(t, "PostgreSQL is ready", func() bool {
		if p.Process == nil || p.Ended(0) {
			cmd := p.command("postgres", "-D", "data", "-h", host, "-p", port, "-k", "", "-N", "400",
				"-c", "fsync=off", "-c", "dynamic_shared_memory_type=mmap")
			var err error
			if p.Process, err = servertest.Start(cmd, filepath.Join(p.dir, "log")); err != nil {
				t.Fatal(err)
			}
		}
		return p.command("pg_isready", "-h", host, "-p", port, "-U", "postgres").Run() == nil
	})
}

func (p *postgresServer) url(role string) string {
	return "postgresql://" + role + "@" + p.addr + "/postgres?sslmode=disable"
}
