//! A library for the self-test of `semver`: 0.4.0, with `--cfg later` a later release, and with
//! `--cfg new` as well its successor. The name of each item says whether its change is a break.

pub enum BrokenByVariant { A, #[cfg(new)] B }
pub enum BrokenByHiddenVariant { A, #[cfg(new)] #[doc(hidden)] B }
pub enum BrokenGeneric<'a, T: Clone, const N: usize> { A(&'a [T; N]), #[cfg(new)] B }
pub enum BrokenByVariantField { A { a: u8, #[cfg(new)] b: u8 } }
#[non_exhaustive]
pub enum BrokenByTupleField { A(u8, #[cfg(new)] u8) }
pub struct BrokenByField { pub a: u8, #[cfg(new)] pub b: u8 }
pub struct BrokenByPrivateField<T> { pub a: T, #[cfg(new)] b: u8 }
pub struct BrokenByPrivateTupleField(pub u8, #[cfg(new)] u8);
pub struct BrokenByPrivacy<T> { #[cfg(not(new))] pub a: T, #[cfg(new)] a: T, b: u8 }
pub struct BrokenByRemoval { #[cfg(not(new))] pub a: u8, b: u8 }

#[cfg_attr(new, non_exhaustive)]
pub enum BrokenOpenEnum { A }
#[cfg_attr(new, non_exhaustive)]
pub struct BrokenOpenStruct { pub a: u8 }
pub enum BrokenOpenVariant { #[cfg_attr(new, non_exhaustive)] A { a: u8 } }

const LENGTH: usize = if cfg!(new) { 3 } else { 2 };
pub struct BrokenByFieldLength(pub [u8; LENGTH]);
pub struct BrokenByConstantLength;
impl BrokenByConstantLength {
    pub const ALL: [u8; LENGTH] = [0; LENGTH];
}

#[non_exhaustive]
pub enum IntactEnum { A, #[cfg(new)] B }
pub enum IntactVariants { #[non_exhaustive] A { a: u8, #[cfg(new)] b: u8 }, #[non_exhaustive] B }
#[non_exhaustive]
pub struct IntactStruct { pub a: u8, #[cfg(new)] pub b: u8 }
pub struct IntactOpaque { pub a: u8, b: u8, #[cfg(new)] pub c: u8 }
pub struct IntactOpaqueTuple(pub u8, u8, #[cfg(new)] u8);

/// The self-test declares this module unstable, so its changes are not breaks.
pub mod unstable {
    pub struct Extended { pub a: u8, #[cfg(new)] pub b: u8 }
    #[cfg(not(new))]
    pub fn removed() {}
}

// Everything that 0.4.0 had is stable.
#[cfg(not(new))]
#[doc(hidden)]
pub struct BrokenHidden;
#[cfg(all(feature = "simulation", not(new)))]
pub struct BrokenBehindFeature;

// Later items are stable unless they are hidden or behind a test feature.
#[cfg(all(later, not(new)))]
pub struct BrokenLater;
#[cfg(later)]
pub enum BrokenLaterEnum { A, #[cfg(new)] B }
#[cfg(all(later, not(new)))]
#[doc(hidden)]
pub struct IntactLaterHidden;
#[cfg(all(later, feature = "simulation", not(new)))]
pub struct IntactLaterBehindFeature;
#[cfg(later)]
pub enum IntactLaterVariant { A, #[doc(hidden)] B, #[cfg(not(new))] #[doc(hidden)] C }
#[cfg(later)]
pub struct IntactLaterMembers { pub a: u8, #[cfg(not(new))] #[doc(hidden)] pub b: u8 }
#[cfg(all(later, not(new)))]
impl IntactLaterMembers {
    #[doc(hidden)]
    pub fn removed() {}
}
#[cfg(all(later, not(new)))]
mod private {
    #[doc(hidden)]
    pub struct IntactLaterReexport;
}
#[cfg(all(later, not(new)))]
pub use private::IntactLaterReexport;

/// Its use is ambiguous, which must not hide any of the errors above.
pub fn intact_generic<T>() {}
