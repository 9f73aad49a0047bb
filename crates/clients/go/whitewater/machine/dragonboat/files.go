package dragonboat

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"

	"whitewater/machine"
)

// externalFile is a file that belongs to a snapshot. Its exported fields travel in the snapshot's header.
type externalFile struct {
	ID                uint64
	Metadata, Content []byte
	path              string
	// handle stands for the library's hard link: it sees later writes, but no rename or removal.
	handle *os.File
}

// collection is an ISnapshotFileCollection.
type collection []externalFile

func (c *collection) AddFile(id uint64, path string, metadata []byte) {
	for _, file := range *c {
		if file.ID == id {
			panic(fmt.Sprintf("AddFile: the ID %d is used twice; give each file of a snapshot its own", id))
		}
	}
	*c = append(*c, externalFile{ID: id, Metadata: metadata, path: path})
}

// snapshotFiles holds the external files of a replica's latest snapshot.
type snapshotFiles struct {
	latest collection
	// parent is the replica's folder, or "" for the temporary folder. dir, inside it, has the received files.
	parent, dir string
}

// link makes these files the latest snapshot's.
func (s *snapshotFiles) link(files collection) (err error) {
	s.unlink()
	s.latest = files
	for i := range files {
		file := &files[i]
		if file.handle, err = os.Open(file.path); err == nil {
			file.Content, err = io.ReadAll(file.handle)
		}
		if err != nil {
			return fmt.Errorf("%w; file %d must be readable after SaveSnapshot has returned", err, file.ID)
		}
		if len(file.Content) == 0 {
			return fmt.Errorf("file %d is empty; leave it out of the snapshot", file.ID)
		}
	}
	return nil
}

func (s *snapshotFiles) unlink() {
	for _, file := range s.latest {
		_ = file.handle.Close()
	}
	s.latest = nil
}

func (s *snapshotFiles) release() {
	s.unlink()
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
		s.dir = ""
	}
}

func (s *snapshotFiles) header() []byte {
	var files []byte
	if len(s.latest) > 0 {
		files = machine.JSON(s.latest)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(files))), files...)
}

func readHeader(data io.Reader) (files collection, err error) {
	var size uint32
	if err := binary.Read(data, binary.BigEndian, &size); err != nil || size == 0 {
		return nil, err
	}
	header, err := io.ReadAll(io.LimitReader(data, int64(size)))
	if err == nil {
		err = json.Unmarshal(header, &files)
	}
	return files, err
}

// receive reads a snapshot's header, and writes its files under new paths, as on another node.
func (s *snapshotFiles) receive(data io.Reader) error {
	s.release()
	files, err := readHeader(data)
	if err != nil || len(files) == 0 {
		return err
	}
	if s.dir, err = os.MkdirTemp(s.parent, "dragonboat-snapshot-"); err != nil {
		return err
	}
	for i, file := range files {
		files[i].path = filepath.Join(s.dir, fmt.Sprint("external-file-", file.ID))
		if err := os.WriteFile(files[i].path, file.Content, 0o600); err != nil {
			return err
		}
	}
	return s.link(files)
}

// list returns a []SnapshotFile.
func (s *snapshotFiles) list(sliceType reflect.Type) reflect.Value {
	list := reflect.MakeSlice(sliceType, len(s.latest), len(s.latest))
	for i, file := range s.latest {
		list.Index(i).FieldByName("FileID").SetUint(file.ID)
		list.Index(i).FieldByName("Filepath").SetString(file.path)
		list.Index(i).FieldByName("Metadata").SetBytes(file.Metadata)
	}
	return list
}

func (s *snapshotFiles) checkStillReceived() {
	for _, file := range s.latest {
		if _, err := os.Stat(file.path); err != nil {
			s.release()
			panic(fmt.Sprintf("RecoverFromSnapshot has removed file %d of the snapshot\n"+
				"  dragonboat needs it for the next restart; copy it instead", file.ID))
		}
	}
}

func (s *snapshotFiles) checkUnchanged(method string) {
	for _, file := range s.latest {
		// The extra byte shows a file that has grown.
		content := make([]byte, len(file.Content)+1)
		if count, _ := file.handle.ReadAt(content, 0); !bytes.Equal(content[:count], file.Content) {
			s.release()
			panic(fmt.Sprintf("%s has changed file %d of the latest snapshot\n"+
				"  dragonboat keeps a hard link, not a copy; write a new file instead", method, file.ID))
		}
	}
}
