<?xml version="1.0" encoding="UTF-8"?>
<Document xmlns="urn:iso:std:iso:20022:tech:xsd:pain.001.001.09">
  <CstmrCdtTrfInitn>
    <GrpHdr>
      <MsgId>PAYMENTS-2026-03-02</MsgId>
      <CreDtTm>2026-03-02T08:00:00</CreDtTm>
      <NbOfTxs>6</NbOfTxs>
      <CtrlSum>13620.01</CtrlSum>
      <InitgPty><Nm>Branch &amp; Sons</Nm></InitgPty>
    </GrpHdr>
    <PmtInf>
      <PmtInfId>LOANS</PmtInfId>
      <PmtMtd>TRF</PmtMtd>
      <NbOfTxs>3</NbOfTxs>
      <PmtTpInf><LclInstrm><Prtry>101</Prtry></LclInstrm><CtgyPurp><Cd>LOAN</Cd></CtgyPurp></PmtTpInf>
      <ReqdExctnDt><Dt>2026-03-02</Dt></ReqdExctnDt>
      <Dbtr><Nm>Bank</Nm></Dbtr>
      <DbtrAcct><Id><Othr><Id>9</Id></Othr></Id></DbtrAcct>
      <DbtrAgt><FinInstnId><Nm>Bank</Nm></FinInstnId></DbtrAgt>
      <CdtTrfTxInf>
        <PmtId><InstrId>I-1</InstrId><EndToEndId>LOAN-1</EndToEndId></PmtId>
        <Amt><InstdAmt Ccy="CNY">1000.00</InstdAmt></Amt>
        <CdtrAcct><Id><Othr><Id>77</Id></Othr></Id></CdtrAcct>
        <RmtInf><Strd><CdtrRefInf><Ref>501</Ref></CdtrRefInf><AddtlRmtInf>periods=12</AddtlRmtInf></Strd></RmtInf>
      </CdtTrfTxInf>
      <CdtTrfTxInf>
        <PmtId><EndToEndId>LOAN-2</EndToEndId></PmtId>
        <Amt><InstdAmt Ccy="CNY">2000.00</InstdAmt></Amt>
        <CdtrAcct><Id><Othr><Id>4444</Id></Othr></Id></CdtrAcct>
        <RmtInf><Strd><AddtlRmtInf>periods=12</AddtlRmtInf></Strd></RmtInf>
      </CdtTrfTxInf>
      <CdtTrfTxInf>
        <PmtId><InstrId>I-1</InstrId><EndToEndId>LOAN-1</EndToEndId></PmtId>
        <Amt><InstdAmt Ccy="CNY">600.00</InstdAmt></Amt>
        <CdtrAcct><Id><Othr><Id>78</Id></Othr></Id></CdtrAcct>
        <RmtInf><Strd><AddtlRmtInf>periods=12</AddtlRmtInf></Strd></RmtInf>
      </CdtTrfTxInf>
    </PmtInf>
    <PmtInf>
      <PmtInfId>WAGES</PmtInfId>
      <PmtMtd>TRF</PmtMtd>
      <ReqdExctnDt><Dt>2026-03-02</Dt></ReqdExctnDt>
      <Dbtr><Nm>Borrower</Nm></Dbtr>
      <DbtrAcct><Id><Othr><Id>77</Id></Othr></Id></DbtrAcct>
      <DbtrAgt><FinInstnId><Nm>Bank</Nm></FinInstnId></DbtrAgt>
      <CdtTrfTxInf>
        <PmtId><EndToEndId>WAGE-1</EndToEndId></PmtId>
        <Amt><InstdAmt Ccy="CNY">20.00</InstdAmt></Amt>
        <CdtrAcct><Id><Othr><Id>78</Id></Othr></Id></CdtrAcct>
      </CdtTrfTxInf>
      <CdtTrfTxInf>
        <PmtId><EndToEndId>WAGE-2</EndToEndId></PmtId>
        <Amt><InstdAmt Ccy="CNY">10000.00</InstdAmt></Amt>
        <CdtrAcct><Id><Othr><Id>78</Id></Othr></Id></CdtrAcct>
      </CdtTrfTxInf>
    </PmtInf>
    <PmtInf>
      <PmtInfId>LATER</PmtInfId>
      <PmtMtd>TRF</PmtMtd>
      <ReqdExctnDt><Dt>2026-03-09</Dt></ReqdExctnDt>
      <Dbtr><Nm>Bank</Nm></Dbtr>
      <DbtrAcct><Id><Othr><Id>9</Id></Othr></Id></DbtrAcct>
      <DbtrAgt><FinInstnId><Nm>Bank</Nm></FinInstnId></DbtrAgt>
      <CdtTrfTxInf>
        <PmtId><EndToEndId>GIFT-1</EndToEndId></PmtId>
        <Amt><InstdAmt Ccy="CNY">0.01</InstdAmt></Amt>
        <CdtrAcct><Id><Othr><Id>78</Id></Othr></Id></CdtrAcct>
      </CdtTrfTxInf>
    </PmtInf>
  </CstmrCdtTrfInitn>
</Document>
