//! The images that a crash at one point can leave under one model.

use crate::disk::Model;
use crate::disk::image::{Change, Image, Inode, PAGE_BYTES, PageData};
use crate::disk::timeline::{TimedChange, Timeline};
use std::collections::BTreeMap;
use whitewater_machine::Random;

/// The mask of a change that is lost entirely.
pub(crate) const WHOLE: u8 = u8::MAX;

/// A random loss has one in this many of the unsynced changes.
const RANDOM_LOSS_ODDS: u64 = 3;

/// The lost changes by their position in the timeline, each with a mask of its lost sectors.
pub(crate) type Loss = BTreeMap<usize, u8>;

pub(crate) struct CrashPoint<'a> {
    changes: &'a [TimedChange],
    point: usize,
    model: Model,
    /// The positions of the changes that can be lost.
    unsynced: Vec<usize>,
    /// The image before the first of them.
    base: Image,
}

impl<'a> CrashPoint<'a> {
    /// A crash after the first `point` events.
    pub(crate) fn new(timeline: &'a Timeline, point: usize, model: Model) -> Self {
        let changes = &timeline.changes[..timeline.changes.partition_point(|timed| timed.event < point)];
        let can_be_lost =
            |position: &usize| model != Model::Kill && !changes[*position].is_durable(point, model);
        let unsynced = Vec::from_iter((0..changes.len()).filter(can_be_lost));
        let mut base = timeline.boot_image.clone();
        let base_count = unsynced.first().copied().unwrap_or(changes.len());
        changes[..base_count].iter().for_each(|timed| base.apply(&timed.change));
        Self { changes, point, model, unsynced, base }
    }

    /// Builds the image after a loss. Also returns what is really lost, because losing one change can imply
    /// losing others, and a later version of a page contains the earlier ones.
    pub(crate) fn image(&self, loss: &Loss) -> (Image, Loss) {
        let (mut image, mut real_loss) = (self.base.clone(), Loss::new());
        let mut has_journal_ended = false;
        // For each file whose resize is lost: the pages below this number still have their old blocks.
        let mut old_block_limits: BTreeMap<Inode, u64> = BTreeMap::new();
        let mut lost_versions: BTreeMap<(Inode, u64), Vec<usize>> = BTreeMap::new();
        let first_position = self.unsynced.first().copied().unwrap_or(self.changes.len());
        for (position, timed) in self.changes.iter().enumerate().skip(first_position) {
            let limit = timed.file().and_then(|inode| old_block_limits.get(&inode).copied());
            let old_page = timed.page_id().and_then(|(inode, number)| {
                image.page(inode, number).filter(|_| limit.is_none_or(|limit| number < limit))
            });
            let mask = if timed.is_durable(self.point, self.model) {
                0
            } else if (has_journal_ended || limit.is_some()) && old_page.is_none() {
                // Only an overwrite in place can reach the disk without a later journal commit.
                WHOLE
            } else {
                loss.get(&position).copied().unwrap_or(0)
            };
            match (&timed.change, mask) {
                (change, 0) => {
                    let replaced = timed.page_id().and_then(|page_id| lost_versions.remove(&page_id));
                    replaced.into_iter().flatten().for_each(|position| _ = real_loss.remove(&position));
                    image.apply(change);
                    continue;
                }
                (Change::Data(inode, number, page), _) if mask != WHOLE => {
                    let torn_page = page.torn(old_page.unwrap_or(&PageData::default()), mask);
                    image.apply(&Change::Data(*inode, *number, torn_page));
                }
                (Change::Resize(inode, size), _) => {
                    old_block_limits.insert(*inode, size.div_ceil(PAGE_BYTES).min(limit.unwrap_or(u64::MAX)));
                }
                (Change::Data(..) | Change::Names(_) | Change::Grow(..), _) => {}
            }
            real_loss.insert(position, mask);
            timed.page_id().into_iter().for_each(|id| lost_versions.entry(id).or_default().push(position));
            has_journal_ended |= timed.is_ordered() && self.model != Model::Posix;
        }
        image.normalize();
        (image, real_loss)
    }

    /// Returns true if a power failure at this point could lose something.
    pub(crate) fn has_unsynced_changes(&self) -> bool {
        self.changes.iter().any(|timed| timed.is_visible() && !timed.is_durable(self.point, Model::InOrder))
    }

    /// Returns true if a loss has a page, but not a page of the same file that was written after it.
    pub(crate) fn keeps_later_page(&self, loss: &Loss) -> bool {
        let Some((first, (inode, _))) =
            loss.keys().find_map(|position| Some((*position, self.changes[*position].page_id()?)))
        else {
            return false;
        };
        let is_kept_page = |position: &usize| {
            self.changes[*position].page_id().is_some_and(|(other, _)| other == inode)
                && loss.get(position) != Some(&WHOLE)
        };
        (first..self.changes.len()).any(|position| is_kept_page(&position))
    }

    /// Losses that need this model, the smallest first. Where there are many of a kind, draws `limit`.
    pub(crate) fn losses(&self, limit: usize, random: &mut Random) -> Vec<Loss> {
        match self.model {
            Model::Kill => vec![Loss::new()],
            _ if self.unsynced.is_empty() => Vec::new(),
            Model::InOrder => {
                let mut starts = self.sample(limit, random, TimedChange::is_visible);
                starts.push(self.unsynced[0]);
                // The loss of whole calls is the easiest to understand, so it comes first.
                starts.sort_by_key(|start| {
                    *start > 0 && self.changes[start - 1].event == self.changes[*start].event
                });
                starts.into_iter().map(|start| self.lose(|position, _| position >= start)).collect()
            }
            Model::Pages => {
                let singles = self.sample(limit, random, |timed| {
                    timed.is_visible() && !matches!(timed.change, Change::Grow(..))
                });
                let mut losses = Vec::from_iter(singles.into_iter().map(|position| self.roll_back(position)));
                losses.push(self.lose(|_, timed| timed.page_id().is_some()));
                losses.push(self.lose(|_, timed| !timed.is_ordered()));
                losses.push(self.lose(|_, timed| timed.is_ordered()));
                // The files are written back independently, so one of them can lose everything.
                let file = self.changes[random.pick(&self.unsynced)].file();
                losses.push(self.lose(|_, timed| timed.file() == file));
                for _ in 0..limit.div_ceil(2) {
                    losses.push(self.lose(|_, _| random.one_in(RANDOM_LOSS_ODDS)));
                }
                losses
            }
            Model::Sectors => {
                let pages = self.sample(limit, random, |timed| timed.changed_sectors != 0);
                // Few pages leave room to tear each in several ways.
                let tears = pages.iter().cycle().take(limit.min(pages.len() * u8::BITS as usize));
                tears.filter_map(|position| self.tear(*position, random)).collect()
            }
            Model::Posix => {
                let names = self.sample(limit, random, |timed| matches!(timed.change, Change::Names(_)));
                names.into_iter().map(|position| self.roll_back(position)).collect()
            }
        }
    }

    /// Up to `limit` of the unsynced changes of a kind, the newest first.
    fn sample(&self, limit: usize, random: &mut Random, is_of_kind: fn(&TimedChange) -> bool) -> Vec<usize> {
        let mut positions = Vec::from_iter(
            self.unsynced.iter().copied().filter(|position| is_of_kind(&self.changes[*position])),
        );
        while positions.len() > limit {
            positions.swap_remove(random.below(positions.len() as u64) as usize);
        }
        positions.sort_unstable_by(|a, b| b.cmp(a));
        positions
    }

    fn lose(&self, mut is_lost: impl FnMut(usize, &TimedChange) -> bool) -> Loss {
        let lost = self.unsynced.iter().filter(|position| is_lost(**position, &self.changes[**position]));
        lost.map(|position| (*position, WHOLE)).collect()
    }

    /// Loses one change, and the later versions of its page, which would contain it.
    fn roll_back(&self, first: usize) -> Loss {
        let page_id = self.changes[first].page_id();
        self.lose(|position, timed| {
            position == first || (position > first && page_id.is_some() && timed.page_id() == page_id)
        })
    }

    /// Loses some of the unsynced sectors of one page. Returns `None` if there is only one.
    fn tear(&self, position: usize, random: &mut Random) -> Option<Loss> {
        let page_id = self.changes[position].page_id();
        // Earlier unsynced versions of the page may or may not have been written back.
        let mut loss = match random.one_in(2) {
            true => self.lose(|_, timed| timed.page_id() == page_id),
            false => self.roll_back(position),
        };
        let changed = loss
            .range(..=position)
            .fold(0, |mask, (earlier, _)| mask | self.changes[*earlier].changed_sectors);
        let sectors = Vec::from_iter((0..u8::BITS).filter(|sector| changed >> sector & 1 == 1));
        let boundary = random.pick(sectors.get(1..).filter(|later| !later.is_empty())?);
        let (tail, single) = (WHOLE << boundary, 1 << random.pick(&sectors));
        loss.insert(position, changed & random.pick(&[tail, !tail, single]));
        Some(loss)
    }
}
