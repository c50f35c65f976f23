//! The released names of renamed items, by module. They are re-exports and not type aliases, so
//! that glob imports of variants and tuple constructors still compile.

pub(crate) mod beacon {
    pub use crate::beacon::{
        CoinProofError as BadCoinProof, DiceKeyError as BadDiceKey,
        PossessionError as BadPossession, SealingKeyError as BadSealingKey, ShareError as NoShare,
    };
}

pub(crate) mod generation {
    pub use crate::beacon::generation::{
        DealError as BadDeal, InclusionError as BadRecord, RecordError as Untrue,
    };
}

pub(crate) mod chain {
    pub use crate::chain::{
        AuthenticationError as NotAuthentic, BlockError as Invalid, CardError as BadCard,
        ChangeError as BadChange, GenesisError as GenesisRefusal, MempoolError as SubmitRefusal,
        PartError as BadPart, Reconfiguration as Council, RecordPoolError as RecordRefusal,
        SuccessionError as BadSuccession,
    };
}

pub(crate) mod rules {
    pub use crate::chain::rules::RECONFIGURATION as COUNCIL;
}

pub(crate) mod consensus {
    pub use crate::consensus::{
        Aggregate as Gathered, CertificateError as BadCertificate, CompactProposal as Headline,
        JournalState as Past, ReplayError as Misplaced, ViewRequest as Inquiry,
        ViewResponse as Testimony, VoteSummary as Holdings,
    };
}

pub(crate) mod craps {
    pub use crate::craps::{
        DiceError as NotDice, NumberError as NotNumber, RatioError as NotRatio,
        RulesError as RulesRefusal, TableError as Refusal, UnknownBetError as UnknownBet,
    };
}

pub(crate) mod hand {
    pub use crate::craps::hand::{
        ActionError as BadAction, NameError as NotName, RefusalReason as Why,
    };
}

pub(crate) mod spoken {
    pub use crate::craps::spoken::ParseError as Misread;
}

pub(crate) mod event {
    pub use crate::event::CommandError as Refusal;
}

pub(crate) mod identity {
    pub use crate::identity::SignatureError as BadSignature;
}

pub(crate) mod keyring {
    pub use crate::keyring::{MemberKeyError as NoKey, RotationError as NoRotation};
}

pub(crate) mod ledger {
    pub use crate::ledger::BalanceError as Insufficient;
}

pub(crate) mod light {
    pub use crate::light::{
        HeaderChain as Trail, InclusionProver as Settled, MAX_HEADERS as TRAIL, Query as Subject,
        RejectReason as Objection, Request as Question, Response as LightAnswer,
        SubmitStatus as Reaction, Unavailable as Lack, Verified as Judged, VerifyError as Lie,
    };
}

pub(crate) mod mesh {
    pub use crate::mesh::PatternError as NotAPattern;
}

pub(crate) mod direct {
    pub use crate::mesh::direct::DirectMessage as Parcel;
}

pub(crate) mod node {
    pub use crate::node::{
        JournalState as Past, OutdatedKeyError as OldKey, QueryError as NoProof,
        RequestId as QuestionId, StartError as CannotStart, SubmitError as NotTaken,
        ValidatorReport as Standing,
    };
}

pub(crate) mod receipt {
    pub use crate::receipt::{
        BuildReceiptError as NoReceipt, FailureReason as Why, MAX_HEADERS as TRAIL,
        ParseReceiptError as NotAReceipt, VerifyReceiptError as Failed,
    };
}

pub(crate) mod wire {
    pub use crate::wire::{
        ArmorError as BadText, DecodeError as Malformed, LengthError as TooLong,
    };
}
