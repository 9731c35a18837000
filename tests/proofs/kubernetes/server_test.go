package kubernetes

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

const (
	// serverVariable names the environment variable that holds the path of the server binary.
	serverVariable = "STORAGE_TEST_SERVER"
	// patience bounds the harness's own waits. It is long because CI machines are overloaded.
	patience     = time.Minute
	pollInterval = 10 * time.Millisecond
)

// server is a single-member cluster in a child process.
type server struct {
	url     string
	dir     string
	sockets []int
	process *os.Process
	exited  chan struct{}
}

// shared serves every test that does not need a server of its own.
var shared *server

func TestMain(m *testing.M) {
	var err error
	if shared, err = startServer(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer shared.stop()
	m.Run()
}

// startServer returns once the server is healthy. The server's errors go to stderr.
func startServer(flags ...string) (_ *server, err error) {
	binary := os.Getenv(serverVariable)
	if binary == "" {
		return nil, fmt.Errorf("set %s to the path of etcd-pinwheel-server or etcd", serverVariable)
	}
	s := &server{exited: make(chan struct{})}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	if s.dir, err = os.MkdirTemp("", "storage-test-"); err != nil {
		return nil, err
	}
	if s.url, err = s.reserveURL(); err != nil {
		return nil, err
	}
	peerURL, err := s.reserveURL()
	if err != nil {
		return nil, err
	}

	command := exec.Command(binary, append([]string{
		"--data-dir=" + filepath.Join(s.dir, "data"),
		"--listen-client-urls=" + s.url,
		"--advertise-client-urls=" + s.url,
		"--listen-peer-urls=" + peerURL,
		"--initial-advertise-peer-urls=" + peerURL,
		"--initial-cluster=default=" + peerURL,
		"--log-level=error",
		"--unsafe-no-fsync",
	}, flags...)...)
	command.Stderr = os.Stderr
	// A panic or a timeout skips all cleanup, so the kernel has to stop the server.
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err = command.Start(); err != nil {
		return nil, err
	}
	s.process = command.Process
	go func() {
		command.Wait()
		close(s.exited)
	}()

	deadline := time.After(patience)
	for !s.isHealthy() {
		select {
		case <-s.exited:
			return nil, fmt.Errorf("%s exited during startup: %s", binary, command.ProcessState)
		case <-deadline:
			return nil, fmt.Errorf("%s is not healthy after %s", binary, patience)
		case <-time.After(pollInterval):
		}
	}
	return s, nil
}

// reserveURL binds a loopback port until stop, without listening on it. Linux assigns a bound port
// to no other process, but lets the server listen on it because both sockets set SO_REUSEADDR.
func (s *server) reserveURL() (string, error) {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	s.sockets = append(s.sockets, socket)
	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return "", err
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return "", err
	}
	address, err := syscall.Getsockname(socket)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("http://127.0.0.1:%d", address.(*syscall.SockaddrInet4).Port), nil
}

func (s *server) isHealthy() bool {
	response, err := (&http.Client{Timeout: patience}).Get(s.url + "/health")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (s *server) stop() {
	if s.process != nil {
		s.process.Kill()
		<-s.exited
	}
	for _, socket := range s.sockets {
		syscall.Close(socket)
	}
	os.RemoveAll(s.dir)
}
