use super::*;

fn read_file_bytes(disk: &MemoryDisk, path: &str) -> Vec<u8> {
    let file = disk.open(Path::new(path)).unwrap();
    let mut bytes = vec![0; usize::try_from(file.size().unwrap()).unwrap()];
    file.read_at(&mut bytes, 0).unwrap();
    bytes
}

fn durable_file(disk: &MemoryDisk, path: &str, size: usize) -> Arc<dyn File> {
    let file = disk.create(Path::new(path)).unwrap();
    file.write_at(&vec![b'-'; size], 0).unwrap();
    file.sync().unwrap();
    disk.sync_dir(Path::new("")).unwrap();
    file
}

#[test]
fn crash_keeps_any_subset_of_sectors() {
    let mut seen = BTreeSet::new();
    for seed in 0..200 {
        let disk = MemoryDisk::new();
        let file = durable_file(&disk, "file", 1536);
        file.write_at(&[b'x'; 1536], 0).unwrap();
        disk.simulate_power_loss(seed);
        let surviving = read_file_bytes(&disk, "file");
        assert_eq!(surviving.len(), 1536);
        for sector in surviving.chunks(512) {
            assert!(sector.iter().all(|byte| *byte == sector[0]), "a sector is written atomically");
        }
        seen.insert([surviving[0], surviving[512], surviving[1024]]);
        assert!(file.sync().is_err(), "handles do not outlive a crash");
    }
    assert_eq!(seen.len(), 8);
}

#[test]
fn synced_data_survives_and_crashes_are_deterministic() {
    for seed in 0..20 {
        let run = || {
            let disk = MemoryDisk::new();
            let file = durable_file(&disk, "file", 5000);
            file.write_at(b"kept", 700).unwrap();
            file.sync().unwrap();
            file.write_at(&[b'x'; 3000], 4000).unwrap();
            disk.simulate_power_loss(seed);
            read_file_bytes(&disk, "file")
        };
        let surviving = run();
        assert_eq!(surviving, run());
        assert_eq!(&surviving[700..704], b"kept");
        assert!(surviving.len() >= 5000);
    }
}

#[test]
fn unsynced_directory_changes_survive_as_a_prefix() {
    let mut seen = BTreeSet::new();
    for seed in 0..100 {
        let disk = MemoryDisk::new();
        durable_file(&disk, "a", 1);
        disk.create(Path::new("b")).unwrap();
        disk.rename(Path::new("b"), Path::new("a")).unwrap();
        disk.create(Path::new("c")).unwrap();
        disk.simulate_power_loss(seed);
        seen.insert((disk.list(Path::new("")).unwrap(), read_file_bytes(&disk, "a").len()));
    }
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let expected = [(names(&["a"]), 0), (names(&["a"]), 1), (names(&["a", "b"]), 1), (names(&["a", "c"]), 0)];
    assert_eq!(seen, BTreeSet::from(expected));
}

#[test]
fn retrying_a_failed_sync_does_not_persist_data() {
    let lost = (0..50).any(|seed| {
        let disk = MemoryDisk::new();
        let file = durable_file(&disk, "file", 512);
        file.write_at(b"x", 0).unwrap();
        disk.inject_fault(InjectedFault {
            call_kind: Some(DiskCallKind::Sync),
            calls_before_fault: 0,
            effect: InjectedFaultEffect::Fail,
        });
        file.sync().unwrap_err();
        file.sync().unwrap();
        disk.simulate_power_loss(seed);
        read_file_bytes(&disk, "file")[0] == b'-'
    });
    assert!(lost);
}

#[test]
fn injected_faults_fire_on_schedule() {
    let disk = MemoryDisk::new();
    let file = durable_file(&disk, "file", 16_384);
    disk.inject_fault(InjectedFault {
        call_kind: Some(DiskCallKind::Write),
        calls_before_fault: 1,
        effect: InjectedFaultEffect::TornWrite(3),
    });
    file.write_at(b"x", 0).unwrap();
    file.write_at(&[b'y'; 16_384], 0).unwrap_err();
    let torn = read_file_bytes(&disk, "file");
    assert!(torn.contains(&b'y') && !torn.iter().all(|byte| *byte == b'y'));
    file.write_at(b"x", 0).unwrap();

    disk.inject_fault(InjectedFault {
        call_kind: None,
        calls_before_fault: 2,
        effect: InjectedFaultEffect::Halt,
    });
    file.sync().unwrap();
    file.write_at(b"x", 0).unwrap();
    file.sync().unwrap_err();
    file.write_at(b"x", 0).unwrap_err();
    assert!(disk.open(Path::new("file")).is_err());
    disk.simulate_power_loss(0);
    disk.open(Path::new("file")).unwrap().sync().unwrap();
}

#[test]
fn full_disk_rejects_growth_but_allows_overwrites() {
    let disk = MemoryDisk::new();
    let file = durable_file(&disk, "file", 1000);
    disk.set_capacity(Some(1500));
    file.allocate(1500).unwrap();
    assert_eq!(file.write_at(b"xx", 1499).unwrap_err().kind(), io::ErrorKind::StorageFull);
    file.write_at(b"x", 1499).unwrap();
    let other = disk.create(Path::new("other")).unwrap();
    assert_eq!(other.allocate(1).unwrap_err().kind(), io::ErrorKind::StorageFull);
    disk.set_capacity(None);
    other.allocate(1).unwrap();
}

#[test]
fn flip_inverts_one_bit() {
    let disk = MemoryDisk::new();
    durable_file(&disk, "file", 3);
    assert!(disk.flip_bit(Path::new("file"), 1, 0));
    assert_eq!(read_file_bytes(&disk, "file"), b"-,-");
    assert!(!disk.flip_bit(Path::new("file"), 3, 0));
    assert!(!disk.flip_bit(Path::new("none"), 0, 0));
}
